// Command webhooksink accepts and discards webhook requests. See benches/scripts/features.sh.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: webhooksink IP:PORT")
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		_, _ = io.Copy(io.Discard, request.Body)
	})))
}
