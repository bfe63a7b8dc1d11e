package operator

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const (
	replicaCount = 3
	baseDomain   = "net.example.com"
	// serverName resolves to all replicas.
	serverName = "hs.example.com"
	serverURL  = "https://" + serverName
)

const configTemplate = `
server_url: ` + serverURL + `
listen_addr: ADDRESS:443
tls_cert_path: ../server.pem
tls_key_path: ../server.key
metrics_listen_addr: ADDRESS:9090
data_dir: data
unix_socket: server.sock
dns:
  base_domain: ` + baseDomain + `
  authoritative: {listen_addr: "ADDRESS:53", name_servers: [` + serverName + `], resolvers: ["ADDRESS:53"]}
derp:
  server: {enabled: true, listen_addr: "ADDRESS:8443", stun_listen_addr: "ADDRESS:3478", ipv4: ADDRESS}
cluster:
  id: NUMBER
  listen_addr: ADDRESS:7946
  secret_path: secret
  client_addresses: [ADDRESS]
  peers:
    - {id: 1, address: "` + subnet + `1:7946"}
    - {id: 2, address: "` + subnet + `2:7946"}
    - {id: 3, address: "` + subnet + `3:7946"}
`

type cluster struct {
	replicas []*replica
	// firstLeader is listed first for serverName, so the operator calls its API while it is running.
	firstLeader *replica
}

type replica struct {
	id      int
	process *exec.Cmd
}

type node struct {
	ID          string
	GivenName   string
	IPAddresses []string
	User        struct{ Name string }
}

type service struct {
	Name      string
	Addresses []string
	Hosts     []struct{ Name, State string }
}

func startTailnet() (err error) {
	tailnet = &cluster{}
	for id := 1; id <= replicaCount; id++ {
		r := &replica{id: id}
		tailnet.replicas = append(tailnet.replicas, r)
		if err := r.configure(); err != nil {
			return err
		}
		if err := r.start(); err != nil {
			return err
		}
	}
	if err := poll(tailnet.healthy); err != nil {
		return err
	}
	tailnet.firstLeader, err = tailnet.leader()
	return err
}

// healthy returns nil if every replica can reach a quorum.
func (c *cluster) healthy() error {
	for _, r := range c.replicas {
		if _, err := output(r.command("health")); err != nil {
			return err
		}
	}
	return nil
}

// verify returns nil if no replica has panicked and all have the same state.
func (c *cluster) verify() error {
	for _, r := range c.replicas {
		if strings.Contains(readLog(r.name()), "panicked") {
			return fmt.Errorf("replica %d panicked", r.id)
		}
	}
	_, err := c.cli("cluster", "verify")
	return err
}

// cli runs a command on the first running replica and returns its output.
func (c *cluster) cli(arguments ...string) (string, error) {
	running := slices.IndexFunc(c.replicas, func(r *replica) bool { return r.process != nil })
	return output(c.replicas[running].command(arguments...))
}

func (c *cluster) cliJSON(result any, arguments ...string) error {
	text, err := c.cli(append(arguments, "-o", "json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), result)
}

func (c *cluster) leader() (*replica, error) {
	var status struct{ Leader int }
	if err := c.cliJSON(&status, "cluster", "status"); err != nil {
		return nil, err
	}
	if status.Leader == 0 {
		return nil, fmt.Errorf("the cluster has no leader")
	}
	return c.replicas[status.Leader-1], nil
}

// hosts returns the lines of a hosts file for serverName.
func (c *cluster) hosts() string {
	lines := c.firstLeader.address() + " " + serverName + "\n"
	for _, r := range c.replicas {
		if r != c.firstLeader {
			lines += r.address() + " " + serverName + "\n"
		}
	}
	return lines
}

func (c *cluster) node(name string) (node, error) {
	var nodes []node
	if err := c.cliJSON(&nodes, "nodes", "list"); err != nil {
		return node{}, err
	}
	for _, n := range nodes {
		if n.GivenName == name {
			return n, nil
		}
	}
	return node{}, fmt.Errorf("node %s does not exist", name)
}

// hasNodes returns nil if the tailnet has exactly these nodes.
func (c *cluster) hasNodes(want ...string) error {
	var nodes []node
	if err := c.cliJSON(&nodes, "nodes", "list"); err != nil {
		return err
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.GivenName)
	}
	return sameNames("nodes", names, want)
}

// hasServices returns nil if the tailnet has exactly these services.
func (c *cluster) hasServices(want ...string) error {
	var services []service
	if err := c.cliJSON(&services, "services", "list"); err != nil {
		return err
	}
	var names []string
	for _, s := range services {
		names = append(names, s.Name)
	}
	return sameNames("services", names, want)
}

// hasHosts returns nil if exactly these nodes serve the service.
func (c *cluster) hasHosts(name string, want ...string) error {
	var s service
	if err := c.cliJSON(&s, "services", "get", name); err != nil {
		return err
	}
	var serving []string
	for _, host := range s.Hosts {
		if host.State == "serving" {
			serving = append(serving, host.Name)
		}
	}
	return sameNames(fmt.Sprintf("serving hosts of %s among %v", name, s.Hosts), serving, want)
}

func sameNames(what string, got, want []string) error {
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("%s: got %q, want %q", what, got, want)
	}
	return nil
}

func (r *replica) name() string {
	return fmt.Sprint("replica", r.id)
}

func (r *replica) address() string {
	return fmt.Sprint(subnet, r.id)
}

func (r *replica) configure() error {
	if err := writeFile(workPath(r.name(), "secret"), strings.Repeat("5e", 32)); err != nil {
		return err
	}
	config := strings.NewReplacer("ADDRESS", r.address(), "NUMBER", fmt.Sprint(r.id)).Replace(configTemplate)
	return writeFile(workPath(r.name(), "config.yaml"), config)
}

func (r *replica) command(arguments ...string) *exec.Cmd {
	command := exec.Command(program("quorumscale"), append([]string{"-c", "config.yaml"}, arguments...)...)
	command.Dir = workPath(r.name())
	// A minimal environment keeps the developer's settings from overriding the file. The replicas trust the API server
	// as an issuer of workload tokens.
	command.Env = []string{"SSL_CERT_FILE=" + filepath.Join(kubernetesDir(), "certs/apiserver.crt"), "HEADSCALE_CLI_TIMEOUT=30s"}
	return command
}

func (r *replica) start() error {
	r.process = r.command("serve")
	return startLogged(r.process, r.name())
}

func (r *replica) kill() {
	r.process.Process.Kill()
	r.process.Wait()
	r.process = nil
}
