package operator

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
)

// The containers are attached to a bridge that has no uplink. Like real pods, they have a default route: without one,
// tailscaled closes all connections whenever an interface changes, and loses any write to its state Secret in flight.
const (
	// The bridge's addresses are this prefix followed by the replica IDs.
	subnet  = "10.244.0."
	gateway = subnet + "1"
	// Every address in this range belongs to this process, which stands in for kube-proxy.
	serviceRange = "10.96.0.0/16"
	apiServerIP  = "10.96.0.1"
	acmeURL      = "https://" + gateway + ":14000/dir"
)

func createNetwork() error {
	err := shell(`
		ip link add pods address 02:00:00:00:00:01 type bridge
		for id in 1 2 3; do ip address add "$1$id/24" dev pods; done
		ip link set pods up
		# A router rejects unreachable destinations, where a host would let them time out.
		echo 1 >/proc/sys/net/ipv4/conf/pods/forwarding
		ip route add local "$2" dev lo`, subnet, serviceRange)
	if err != nil {
		return err
	}
	return forward(apiServerIP+":443", "127.0.0.1:6443")
}

// forward relays TCP connections in the background.
func forward(from, to string) error {
	listener, err := net.Listen("tcp", from)
	if err != nil {
		return err
	}
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() {
			io.Copy(server, client)
			server.Close()
		}()
		io.Copy(client, server)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client)
		}
	}()
	return nil
}

// startBackend serves port 80 of every Service. It responds with the name of the pod that forwarded the request.
func startBackend() error {
	listener, err := net.Listen("tcp", ":80")
	if err != nil {
		return err
	}
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		address, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprint(w, pods.nameAt(address))
	}))
	return nil
}

// startCA starts Pebble, which validates DNS challenges with the first replica's name server. It shares a self-signed
// certificate with the replicas, and writes the certificates that containers must trust to roots.pem.
func startCA() error {
	certificate, key, config := workPath("server.pem"), workPath("server.key"), workPath("pebble.json")
	_, err := run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
		"-addext", "subjectAltName=IP:"+gateway+",DNS:"+serverName, "-out", certificate, "-keyout", key)
	if err != nil {
		return err
	}
	err = writeFile(config, fmt.Sprintf(`{"pebble": {"listenAddress": "%s:14000", "managementListenAddress": "%[1]s:15000",
		"certificate": %q, "privateKey": %q}}`, gateway, certificate, key))
	if err != nil {
		return err
	}
	pebble := exec.Command("pebble", "-config", config, "-dnsserver", gateway+":53")
	pebble.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0")
	if err := startLogged(pebble, "pebble"); err != nil {
		return err
	}
	return poll(func() error {
		return shell(`curl -fsS --cacert "$1" "$2" >"$3"; cat "$1" >>"$3"`,
			certificate, "https://"+gateway+":15000/roots/0", workPath("roots.pem"))
	})
}
