// Command tkaoracle evaluates tailnet lock data with Tailscale's tka package, for src/protocols/tka/tests/differential.rs.
// It reads one JSON request per line, and writes one JSON response for each.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"

	"tailscale.com/tka"
	"tailscale.com/types/key"
)

// A request has at most one operation.
type request struct {
	Genesis   []byte // starts a new tree
	Entry     []byte // adds an entry to the tree
	Signature []byte // checks a signature for NodeKey
	NodeKey   key.NodePublic
	Sync      *syncResponse // updates the client
}

type syncResponse struct {
	tka.SyncOffer
	Missing [][]byte
}

type response struct {
	Error string                `json:"error,omitempty"`
	Head  tka.AUMHash           `json:"head"`
	Keys  map[string]trustedKey `json:"keys"`
	Offer []tka.AUMHash         `json:"offer"` // the client's head and ancestors
}

type trustedKey struct {
	Votes uint              `json:"votes"`
	Meta  map[string]string `json:"meta"`
}

type authority struct {
	*tka.Authority
	storage tka.Chonk
}

type oracle struct {
	tree   authority // receives every entry
	client authority // receives entries only through sync
}

func main() {
	var o oracle
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		err := input.Decode(&r)
		if errors.Is(err, io.EOF) {
			return
		}
		check(err)
		check(output.Encode(o.describe(o.apply(r))))
	}
}

func (o *oracle) apply(r request) error {
	switch {
	case r.Genesis != nil:
		o.tree, o.client = bootstrap(r.Genesis), bootstrap(r.Genesis)
	case r.Entry != nil:
		return o.tree.inform(r.Entry)
	case r.Signature != nil:
		return o.tree.NodeKeyAuthorized(r.NodeKey, r.Signature)
	case r.Sync != nil:
		return o.client.sync(r.Sync)
	}
	return nil
}

func (o *oracle) describe(verdict error) response {
	offer, err := o.client.SyncOffer(o.client.storage)
	check(err)
	r := response{Head: o.tree.Head(), Keys: map[string]trustedKey{}}
	r.Offer = append([]tka.AUMHash{offer.Head}, offer.Ancestors...)
	if verdict != nil {
		r.Error = verdict.Error()
	}
	for _, k := range o.tree.Keys() {
		r.Keys[fmt.Sprintf("tlpub:%x", k.Public)] = trustedKey{k.Votes, maps.Collect(maps.All(k.Meta))}
	}
	return r
}

func bootstrap(encoded []byte) authority {
	var genesis tka.AUM
	check(genesis.Unserialize(encoded))
	storage := tka.ChonkMem()
	a, err := tka.Bootstrap(storage, genesis)
	check(err)
	return authority{a, storage}
}

func (a authority) inform(encoded ...[]byte) error {
	entries := make([]tka.AUM, len(encoded))
	for i := range encoded {
		if err := entries[i].Unserialize(encoded[i]); err != nil {
			return err
		}
	}
	return a.Inform(a.storage, entries)
}

func (a authority) sync(server *syncResponse) error {
	if a.Head() == server.Head {
		return nil
	}
	// A client gives up unless it finds an entry in common with the server.
	if _, err := a.MissingAUMs(a.storage, server.SyncOffer); err != nil {
		return err
	}
	if err := a.inform(server.Missing...); err != nil {
		return err
	}
	if a.Head() != server.Head {
		return fmt.Errorf("the client stopped at %v", a.Head())
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
