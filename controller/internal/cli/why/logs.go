package why

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The alarms that etcd logs when its health check fails.
const (
	alarmNoSpace = "NOSPACE"
	alarmCorrupt = "CORRUPT"
)

// volumeFull is the operating system's error for a full volume. Only the log has it, because the operator's Pods leave
// no termination message.
const volumeFull = "no space left on device"

const (
	// searchedLines and searchedBytes limit the end of a log that is read, and searched for an alarm.
	searchedLines = 100
	searchedBytes = 1 << 20
	// shownLines and shownBytesPerLine limit the part that an explanation shows.
	shownLines        = 5
	shownBytesPerLine = 400
)

// describeLog adds the end of a container's log to the finding of its Pod. If the log of a running member names an
// alarm, that alarm becomes the finding's reason. usePreviousLog selects the log from before the container's last
// restart.
func (w *walker) describeLog(
	ctx context.Context, f *Finding, pod *corev1.Pod, container *corev1.ContainerStatus, usePreviousLog bool,
) {
	raw, err := w.Logs(ctx, pod, &corev1.PodLogOptions{
		Container:  container.Name,
		TailLines:  ptr.To[int64](searchedLines),
		LimitBytes: ptr.To[int64](searchedBytes),
		Previous:   usePreviousLog,
	})
	if err != nil {
		w.noteReadError(fmt.Errorf("read the log of Pod %s: %w", pod.Name, err))
		return
	}

	log := redact(strings.TrimSpace(string(raw)))
	lines := slices.Collect(strings.Lines(log))
	shown := lines[max(0, len(lines)-shownLines):]

	alarm, alarmLine := loggedAlarm(lines)
	isLogOfRunningProcess := container.State.Running != nil && !usePreviousLog
	if alarm != "" && isLogOfRunningProcess {
		f.Reason = alarm
		f.Problem = true
		// Under an alarm, the end of the log has mostly rejected writes.
		shown = []string{alarmLine}
	}

	// After a panic, the end of the log has only a stack trace.
	panicAt := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "panic: ") })
	if panicAt >= 0 {
		shown = lines[panicAt:min(panicAt+shownLines, len(lines))]
	}

	fullAt := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, volumeFull) })
	etcdCrashed := container.Name == members.EtcdContainer && !isLogOfRunningProcess
	if etcdCrashed && fullAt >= 0 {
		w.adviseRaisingValue(ctx, f, pod, "A member's volume is full", remedies.RaiseSizeFor)
		shown = []string{lines[fullAt]}
	}

	for _, line := range shown {
		// A wrapped error has its cause at the end of the line.
		f.addDetail("| " + text.TruncateMiddle(strings.TrimSpace(line), shownBytesPerLine))
	}
}

// loggedAlarm returns the most serious alarm in a member's log, and the last line that names that alarm.
func loggedAlarm(lines []string) (string, string) {
	for _, alarm := range []string{alarmCorrupt, alarmNoSpace} {
		for _, line := range slices.Backward(lines) {
			if strings.Contains(line, "ALARM "+alarm) {
				return alarm, line
			}
		}
	}
	return "", ""
}
