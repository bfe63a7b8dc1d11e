// Command relayload generates load on a local DERP relay with Tailscale's client, and prints the
// relay's resource usage as JSON. See benches/scripts/relay.sh.
package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tailscale.com/derp"
	"tailscale.com/derp/derphttp"
	"tailscale.com/net/netmon"
	"tailscale.com/tailcfg"
	"tailscale.com/types/key"
	"tailscale.com/types/logger"
	"tailscale.com/util/must"
)

// packetSize is the size of a WireGuard packet at Tailscale's MTU.
const packetSize = 1312

var (
	address  = flag.String("address", "", "the relay's IP:PORT, on loopback")
	pid      = flag.Int("pid", 0, "the relay's process ID")
	pairs    = flag.Int("pairs", 4, "number of sender and receiver pairs")
	rate     = flag.Float64("rate", 5, "send rate per sender, in MiB/s, or 0 for as fast as possible")
	burst    = flag.Int("burst", 1, "number of packets that are sent back to back")
	duration = flag.Duration("duration", 10*time.Second, "how long to send packets")
	seed     = flag.String("seed", rand.Text(), "the text from which the clients' keys are derived")
	list     = flag.Bool("list", false, "only print the public keys of the pairs")
	idle     = flag.Int("idle", 10000, "number of idle connections to open afterward")
)

func main() {
	flag.Parse()
	if *list {
		for range 2 * *pairs {
			fmt.Println(nextKey().Public())
		}
		return
	}
	if at, err := netip.ParseAddrPort(*address); err != nil || !at.Addr().IsLoopback() {
		log.Fatalf("-address %q must be IP:PORT on loopback", *address)
	}
	if *burst < 1 {
		log.Fatalf("-burst %d must be at least 1", *burst)
	}
	results := map[string]float64{}
	if *pairs > 0 {
		results = measureTransfers()
	}
	if *idle > 0 {
		before := readUsage()
		for range *idle {
			defer connect().Close()
		}
		time.Sleep(2 * time.Second)
		results["idle_mib"] = readUsage().memory - before.memory
	}
	must.Do(json.NewEncoder(os.Stdout).Encode(results))
}

func measureTransfers() map[string]float64 {
	received := make([][]time.Duration, *pairs)
	var sent atomic.Int64
	var running sync.WaitGroup
	before := readUsage()
	for pair := range *pairs {
		running.Go(func() { received[pair] = transfer(&sent) })
	}
	running.Wait()
	after := readUsage()
	delays := slices.Sorted(slices.Values(slices.Concat(received...)))
	if len(delays) == 0 {
		log.Fatal("no packets were received")
	}
	bytes := float64(len(delays)) * packetSize
	return map[string]float64{
		"mbit_per_s":       bytes * 8 / 1e6 / duration.Seconds(),
		"cpu_s_per_gib":    (after.cpu - before.cpu) / bytes * (1 << 30),
		"kernel_s_per_gib": (after.kernel - before.kernel) / bytes * (1 << 30),
		"lost_percent":     100 - 100*float64(len(delays))/float64(sent.Load()),
		"p50_ms":           delays[len(delays)/2].Seconds() * 1000,
		"p99_ms":           delays[len(delays)*99/100].Seconds() * 1000,
	}
}

// connect returns a client that the relay has admitted.
func connect() *derphttp.Client {
	at := netip.MustParseAddrPort(*address)
	// Both relays under test use self-signed certificates.
	node := &tailcfg.DERPNode{HostName: at.Addr().String(), IPv4: at.Addr().String(), IPv6: "none", DERPPort: int(at.Port()), InsecureForTests: true}
	region := &tailcfg.DERPRegion{RegionID: 1, Nodes: []*tailcfg.DERPNode{node}}
	client := derphttp.NewRegionClient(nextKey(), logger.Discard, monitor, func() *tailcfg.DERPRegion { return region })
	must.Do(client.Connect(context.Background()))
	must.Get(client.Recv())
	return client
}

var monitor = netmon.NewStatic()

var keys atomic.Int64

func nextKey() (private key.NodePrivate) {
	must.Do(private.UnmarshalText(fmt.Appendf(nil, "privkey:%x", sha256.Sum256(fmt.Append(nil, *seed, keys.Add(1))))))
	return private
}

// transfer sends packets between two new clients, and returns the delay of each one that arrives.
func transfer(sent *atomic.Int64) (delays []time.Duration) {
	sender, receiver := connect(), connect()
	// Deriving the key costs more than sending a packet.
	destination := receiver.SelfPublicKey()
	start := time.Now()
	go func() {
		packet := make([]byte, packetSize)
		for n := 0; time.Since(start) < *duration; n++ {
			if *rate > 0 && n%*burst == 0 {
				due := float64(n) * packetSize / (*rate * (1 << 20))
				time.Sleep(time.Duration(due*float64(time.Second)) - time.Since(start))
			}
			sent.Add(1)
			binary.BigEndian.PutUint64(packet, uint64(time.Since(start)))
			must.Do(sender.Send(destination, packet))
		}
		time.Sleep(500 * time.Millisecond)
		sender.Close()
		receiver.Close()
	}()
	for {
		message, err := receiver.Recv()
		if err != nil {
			return delays
		}
		if packet, ok := message.(derp.ReceivedPacket); ok {
			delays = append(delays, time.Since(start)-time.Duration(binary.BigEndian.Uint64(packet.Data)))
		}
	}
}

// usage holds the relay's total and kernel CPU time in seconds, and its resident memory in MiB.
type usage struct{ cpu, kernel, memory float64 }

func readUsage() usage {
	_, stat, _ := strings.Cut(string(must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/stat", *pid)))), ") ")
	// Fields are numbered as in proc(5).
	field := func(number int) float64 { return must.Get(strconv.ParseFloat(strings.Fields(stat)[number-3], 64)) }
	return usage{(field(14) + field(15)) / 100, field(15) / 100, field(24) * float64(os.Getpagesize()) / (1 << 20)}
}
