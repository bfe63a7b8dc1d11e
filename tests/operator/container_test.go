package operator

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
)

// containerScript runs in a container's namespaces. It waits for the network interface, mounts the host's programs
// read-only, and runs a command in the container's root directory.
const containerScript = `
root=$1 programs=$2 address=$3 gateway=$4
shift 4
read -r _
ip link set lo up
ip address add "$address/24" dev eth0
ip link set eth0 up
ip route add default via "$gateway"

cd "$root"
mkdir -p dev/net proc sys tmp run var/lib programs
for dir in bin sbin lib lib64 usr etc/alternatives; do
	[ -d "/$dir" ] || continue
	mkdir -p "$dir"
	mount --bind -o ro "/$dir" "$dir"
done
mount --bind -o ro "$programs" programs
for device in null urandom net/tun; do
	touch "dev/$device"
	mount --bind "/dev/$device" "dev/$device"
done
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys

# The proxies' init container does the same.
echo 1 >proc/sys/net/ipv4/ip_forward
[ ! -d proc/sys/net/ipv6 ] || echo 1 >proc/sys/net/ipv6/conf/all/forwarding
exec chroot . "$@"
`

var containerEnvironment = []string{
	"PATH=/programs:/usr/sbin:/usr/bin:/sbin:/bin",
	"HOME=/tmp",
	"SSL_CERT_FILE=/etc/roots.pem",
	"TS_NO_LOGS_NO_SUPPORT=true",
	"TS_DEBUG_ACME_DIRECTORY_URL=" + acmeURL,
}

var containerCount atomic.Int32

// container is a process with its own root directory, and its own network, mount, PID and UTS namespaces.
type container struct {
	name    string
	number  int32
	root    string
	process *os.Process
	exited  atomic.Bool
	// volumes has the current files of each mount path.
	volumes map[string]map[string]string
}

func newContainer(name string) (*container, error) {
	c := &container{name: name, number: 10 + containerCount.Add(1), volumes: map[string]map[string]string{}}
	c.root = workPath("containers", fmt.Sprint(c.number))
	roots, err := os.ReadFile(workPath("roots.pem"))
	if err != nil {
		return nil, err
	}
	for path, text := range map[string]string{
		"etc/hosts":         "127.0.0.1 localhost\n" + apiServerIP + " kubernetes.default.svc\n" + tailnet.hosts(),
		"etc/resolv.conf":   "nameserver 127.0.0.1\n",
		"etc/nsswitch.conf": "hosts: files dns\n",
		"etc/roots.pem":     string(roots),
	} {
		if err := writeFile(filepath.Join(c.root, path), text); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *container) address() string {
	return fmt.Sprint(subnet, c.number)
}

// setVolume replaces a volume's files the way a kubelet does, because containerboot watches the "..data" link.
func (c *container) setVolume(path string, files map[string]string) error {
	if current, ok := c.volumes[path]; ok && maps.Equal(current, files) {
		return nil
	}
	dir := filepath.Join(c.root, path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	version, err := os.MkdirTemp(dir, "..version")
	if err != nil {
		return err
	}
	for name, text := range files {
		if err := writeFile(filepath.Join(version, name), text); err != nil {
			return err
		}
	}
	if err := os.Symlink(filepath.Base(version), filepath.Join(dir, "..next")); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")); err != nil {
		return err
	}
	for name := range files {
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); err != nil && !os.IsExist(err) {
			return err
		}
	}
	c.volumes[path] = files
	return nil
}

func (c *container) start(environment []string, arguments ...string) error {
	setup := []string{"-ec", containerScript, "sh", c.root, program(""), c.address(), gateway}
	command := exec.Command("sh", append(setup, arguments...)...)
	command.Env = append(environment, containerEnvironment...)
	// With Unshareflags, Go also makes the mounts private.
	command.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
		Unshareflags: syscall.CLONE_NEWNS,
	}
	proceed, err := command.StdinPipe()
	if err != nil {
		return err
	}
	if err := startLogged(command, c.name); err != nil {
		return err
	}
	c.process = command.Process
	go func() {
		command.Wait()
		c.exited.Store(true)
	}()
	err = shell(`ip link add "$1" type veth peer name eth0 netns "$2"; ip link set "$1" master pods up`,
		fmt.Sprint("veth", c.number), strconv.Itoa(c.process.Pid))
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(proceed)
	return err
}

// exec runs another command in the container and returns its output.
func (c *container) exec(arguments ...string) (string, error) {
	enter := []string{"--target", strconv.Itoa(c.process.Pid), "--net", "--mount", "--pid", "chroot", c.root}
	command := exec.Command("nsenter", append(enter, arguments...)...)
	command.Env = containerEnvironment
	return output(command)
}

// get requests a URL from inside the container.
func (c *container) get(url string) (string, error) {
	return c.exec("curl", "--fail-with-body", "--silent", "--show-error", "--connect-timeout", "2", "--max-time", "30",
		"--cacert", "/etc/roots.pem", url)
}
