// Command noiseproxy lets tests/limits send requests through Tailscale's Noise client.
//
//	noiseproxy LISTEN_ADDRESS SERVER_URL SERVER_KEY
//
// A request gets a new machine key whenever its Machine header differs from the previous one. GET /schemas describes the
// client's request types, so that the suite covers the fields that a newer client adds.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync"

	"tailscale.com/control/ts2021"
	"tailscale.com/health"
	"tailscale.com/net/netmon"
	"tailscale.com/net/tsdial"
	"tailscale.com/tailcfg"
	"tailscale.com/types/key"
	"tailscale.com/types/logger"
	"tailscale.com/util/eventbus"
	"tailscale.com/util/must"
)

var requests = map[string]any{
	"POST register":         tailcfg.RegisterRequest{},
	"POST map":              tailcfg.MapRequest{},
	"POST audit-log":        tailcfg.AuditLogRequest{},
	"POST feature/query":    tailcfg.QueryFeatureRequest{},
	"POST id-token":         tailcfg.TokenRequest{},
	"POST set-dns":          tailcfg.SetDNSRequest{},
	"POST ssh/notify":       tailcfg.SSHEventNotifyRequest{},
	"POST update-health":    tailcfg.HealthChangeRequest{},
	"PATCH set-device-attr": tailcfg.SetDeviceAttributesRequest{},
	"GET tka/affected-sigs": tailcfg.TKASignaturesUsingKeyRequest{},
	"GET tka/bootstrap":     tailcfg.TKABootstrapRequest{},
	"GET tka/disable":       tailcfg.TKADisableRequest{},
	"GET tka/init/begin":    tailcfg.TKAInitBeginRequest{},
	"GET tka/init/finish":   tailcfg.TKAInitFinishRequest{},
	"GET tka/sign":          tailcfg.TKASubmitSignatureRequest{},
	"GET tka/sync/offer":    tailcfg.TKASyncOfferRequest{},
	"GET tka/sync/send":     tailcfg.TKASyncSendRequest{},
}

type object = map[string]any

func schema(t reflect.Type) object {
	_, isText := t.MethodByName("MarshalText")
	switch kind := t.Kind(); {
	case isText || kind == reflect.String || kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return object{"type": "string"}
	case kind == reflect.Pointer:
		return schema(t.Elem())
	case kind == reflect.Slice:
		return object{"type": "array", "items": schema(t.Elem())}
	case kind == reflect.Map:
		return object{"type": "object", "additionalProperties": schema(t.Elem())}
	case kind == reflect.Struct:
		properties := object{}
		for _, field := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" {
				name = field.Name
			}
			if field.IsExported() {
				properties[name] = schema(field.Type)
			}
		}
		return object{"type": "object", "properties": properties}
	default:
		return object{}
	}
}

func main() {
	options := ts2021.ClientOpts{ServerURL: os.Args[2], Dialer: tsdial.NewDialer(netmon.NewStatic()), Logf: logger.Discard}
	must.Do(options.ServerPubKey.UnmarshalText([]byte(os.Args[3])))
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: must.Get(url.Parse(options.ServerURL)).Host})
	bus := eventbus.New()
	var (
		mutex   sync.Mutex
		machine string
		client  *ts2021.Client
	)
	http.HandleFunc("/machine/", func(w http.ResponseWriter, r *http.Request) {
		mutex.Lock()
		defer mutex.Unlock()
		if name := r.Header.Get("Machine"); name != machine {
			if client != nil {
				client.Close()
			}
			options.PrivKey = key.NewMachine()
			// In CI, the client prints a stack trace for every connection that it makes without a tracker.
			options.HealthTracker = health.NewTracker(bus)
			machine, client = name, must.Get(ts2021.NewClient(options))
			proxy.Transport = client.Transport
		}
		r.Host = ""
		proxy.ServeHTTP(w, r)
	})
	http.HandleFunc("/schemas", func(w http.ResponseWriter, _ *http.Request) {
		schemas := object{}
		for name, request := range requests {
			schemas[name] = schema(reflect.TypeOf(request))
		}
		must.Do(json.NewEncoder(w).Encode(schemas))
	})
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}
