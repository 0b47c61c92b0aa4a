package backupstrategy

import (
	"strings"
	"testing"
	"time"
)

func TestParseChangeLog(t *testing.T) {
	class := map[string]string{"changeLog.enabled": "true"}
	if got, err := ParseChangeLog(nil, nil); err != nil || got != (ChangeLog{FlushInterval: time.Minute}) {
		t.Errorf("defaults: %+v, %v", got, err)
	}
	got, err := ParseChangeLog(class, map[string]string{"cozy-etcd.io/changeLog.flushInterval": "10s"})
	if err != nil || got != (ChangeLog{Enabled: true, FlushInterval: 10 * time.Second}) {
		t.Errorf("%+v, %v", got, err)
	}
	if got, err := ParseChangeLog(class, map[string]string{"cozy-etcd.io/changeLog.enabled": "false"}); err != nil || got.Enabled {
		t.Errorf("the Plan disables it: %+v, %v", got, err)
	}
	for _, wrong := range []string{"9s", "0", "2h", "60"} {
		_, err := ParseChangeLog(map[string]string{"changeLog.flushInterval": wrong}, nil)
		if err == nil || !strings.Contains(err.Error(), "between 10s and 1h") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
	class["changeLog.retention"] = "7d"
	for annotation, want := range map[string]time.Duration{"2 weeks": 14 * 24 * time.Hour, "0": 0} {
		got, err := ParseChangeLog(class, map[string]string{"cozy-etcd.io/changeLog.retention": annotation})
		if err != nil || got.Retention != want {
			t.Errorf("retention %s: %+v, %v", annotation, got, err)
		}
	}
	_, err = ParseChangeLog(map[string]string{"changeLog.retention": "3m"}, nil)
	if err == nil || !strings.Contains(err.Error(), "at least 1d") {
		t.Errorf("minutes were taken for months: %v", err)
	}
	if _, err := ParseChangeLog(map[string]string{"changelog.enabled": "true"}, nil); err == nil {
		t.Error("a misspelled name was accepted")
	}
}
