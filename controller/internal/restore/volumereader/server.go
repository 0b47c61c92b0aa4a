package volumereader

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// Command is the subcommand of the controller's binary that a reader Pod runs.
const Command = "read-volume"

// The protocol between the controller and a reader.
const (
	reportPath   = "/report"   // a Report, or status 202 while the volume is being read
	databasePath = "/database" // the database's pages

	sizeHeader       = "Database-Size"
	hashBeforeHeader = "Sha256-Before"
	hashAfterTrailer = "Sha256-After"
)

// reportWait is how long a request waits for the report. Most take less, and the controller asks again.
const reportWait = 2 * time.Second

// Run runs Command with its arguments. It serves a data directory until the context ends.
func Run(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("etcd-controller "+Command, flag.ExitOnError)
	keyFile := fs.String("key-file", "", "`file` with the reader's private key")
	publicKeyFile := fs.String("public-key-file", "", "create the key, write its public part to this `file`, and exit")
	listen := fs.String("listen", "", "`address` to listen on")
	dir := fs.String("data-dir", "", "etcd's data `directory`")
	clientKey := fs.String("client-key", "", "the Ed25519 public `key` of the only client, in hex")
	switch err := fs.Parse(args); {
	case err != nil:
		return err
	case *keyFile != "" && *publicKeyFile != "":
		return podtls.CreateKey(*keyFile, *publicKeyFile)
	case *keyFile == "" || *listen == "" || *dir == "" || *clientKey == "":
		return errors.New(Command + " needs --key-file, --listen, --data-dir and --client-key. " +
			"The controller runs it for an EtcdOpsRequest of type RecoverFromQuorumLoss")
	}
	config, err := podtls.ServerConfig(*keyFile, *clientKey)
	if err != nil {
		return err
	}
	server := &http.Server{Addr: *listen, Handler: newHandler(ctx, dataDir(*dir)), TLSConfig: config, ReadHeaderTimeout: callTimeout}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.ListenAndServeTLS("", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func newHandler(ctx context.Context, d dataDir) http.Handler {
	var report Report
	reported := make(chan struct{})
	start := sync.OnceFunc(func() {
		go func() {
			report = d.report(ctx)
			close(reported)
		}()
	})
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+reportPath, func(w http.ResponseWriter, _ *http.Request) {
		start()
		select {
		case <-reported:
			_ = json.NewEncoder(w).Encode(report) // the controller asks again
		case <-time.After(reportWait):
			w.WriteHeader(http.StatusAccepted)
		}
	})
	mux.HandleFunc("GET "+databasePath, d.serveDatabase)
	return mux
}

// serveDatabase sends the database between two hashes of it. If it fails midway, the second one is missing.
func (d dataDir) serveDatabase(w http.ResponseWriter, _ *http.Request) {
	size, before, err := d.hash()
	var f *os.File
	if err == nil {
		f, err = os.Open(d.database())
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer func() { _ = f.Close() }()
	w.Header().Set(sizeHeader, strconv.FormatInt(size, 10))
	w.Header().Set(hashBeforeHeader, before)
	w.Header().Set("Trailer", hashAfterTrailer)
	if _, err := io.CopyN(w, f, size); err != nil {
		return
	}
	if _, after, err := d.hash(); err == nil {
		w.Header().Set(hashAfterTrailer, after)
	}
}
