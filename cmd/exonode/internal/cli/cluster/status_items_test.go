package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestStatusFitsAScreen adds notices to a busy cluster of five members, which has two warnings.
func TestStatusFitsAScreen(t *testing.T) {
	v := clusterView{Ready: true, Leader: "n0", Rules: 1, Docket: &docketView{}, Busiest: []busyWorkspace{{"shop", 1}}, brief: true}
	for i := range 5 {
		v.Members = append(v.Members, memberView{ID: fmt.Sprint("n", i), Name: fmt.Sprint("n", i)})
		v.Destinations = append(v.Destinations, destinationView{Name: fmt.Sprint("siem", i), AllWorkspaces: true})
	}
	for i := range 40 {
		p := health.Problem{Code: health.Code(fmt.Sprint("code", i)), Severity: health.Notice, Text: "text", Remedy: fmt.Sprintf("Remedy %d.", i)}
		if i < 2 {
			p.Severity = health.Warning
		}
		v.Health.Items = append(v.Health.Items, health.Item{Problem: p})
		text := cli.Render(v.print)
		want := []string{"Remedy 0.", fmt.Sprintf("Remedy %d.", min(i, 4)), "\nleader ", "\nn4 "}
		if i > 4 {
			want[1] = "Remedy 0."
			want = append(want, "status --details")
		}
		for _, item := range v.Health.Items {
			want = append(want, "["+string(item.Code)+"]")
		}
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Fatalf("%q is missing:\n%s", part, text)
			}
		}
		if lines := strings.Count(text, "\n"); lines > screenLines {
			t.Fatalf("%d lines:\n%s", lines, text)
		}
	}
}
