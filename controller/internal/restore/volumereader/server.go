package volumereader

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/helperpod"
)

// Command is the subcommand of the controller's binary that a reader Pod runs.
const Command = "read-volume"

var program = helperpod.Server{
	Command: Command, DirFlag: "data-dir", Purpose: "an EtcdOpsRequest of type RecoverFromQuorumLoss", CPURequest: "10m",
}

// The protocol between the controller and a reader.
const (
	// reportURLPath returns a Report, or status 202 while the volume is being read.
	reportURLPath = "/report"
	// databaseURLPath returns the database's pages, with the following headers and trailer.
	databaseURLPath = "/database"

	sizeHeader       = "Database-Size"
	hashBeforeHeader = "Sha256-Before"
	hashAfterTrailer = "Sha256-After"
)

// reportWait is how long a request waits for the report. Most reports are ready sooner. If a report is not, the
// controller asks again.
const reportWait = 2 * time.Second

// Run runs Command with its arguments. In the init container, it creates the reader's key. Otherwise it serves a data
// directory until the context ends.
func Run(ctx context.Context, args []string) error {
	return program.Run(ctx, args, func(dir string) http.Handler { return newHandler(ctx, dataDir(dir)) })
}

// newHandler serves a data directory. The first request for the report starts to read the directory in the background,
// and all later requests get the same report.
func newHandler(ctx context.Context, dir dataDir) http.Handler {
	var report Report
	reportReady := make(chan struct{})
	startReport := sync.OnceFunc(func() {
		go func() {
			report = dir.report(ctx)
			close(reportReady)
		}()
	})

	mux := http.NewServeMux()
	mux.HandleFunc("GET "+reportURLPath, func(w http.ResponseWriter, _ *http.Request) {
		startReport()
		select {
		case <-reportReady:
			_ = json.NewEncoder(w).Encode(report) // if this fails, the controller asks again
		case <-time.After(reportWait):
			w.WriteHeader(http.StatusAccepted)
		}
	})
	mux.HandleFunc("GET "+databaseURLPath, dir.serveDatabase)
	return mux
}

// serveDatabase sends the database. It hashes the file before and after sending it, so that the controller can tell
// whether the file has changed meanwhile. If the transfer fails midway, the second hash is missing.
func (d dataDir) serveDatabase(w http.ResponseWriter, _ *http.Request) {
	size, hashBefore, err := d.hashDatabase()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	file, err := os.Open(d.databasePath())
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer func() { _ = file.Close() }()

	w.Header().Set(sizeHeader, strconv.FormatInt(size, 10))
	w.Header().Set(hashBeforeHeader, hashBefore)
	w.Header().Set("Trailer", hashAfterTrailer)
	if _, err := io.CopyN(w, file, size); err != nil {
		return
	}

	if _, hashAfter, err := d.hashDatabase(); err == nil {
		w.Header().Set(hashAfterTrailer, hashAfter)
	}
}
