package arch

import (
	"strings"
	"testing"
)

// TestChartHasTheAlerts checks the chart's copy of the alerts. A chart can't read files outside its folder, and Helm
// warns of a symbolic link in every command.
func TestChartHasTheAlerts(t *testing.T) {
	t.Chdir("../..")
	_, copied, _ := strings.Cut(read(t, "deploy/helm/alerts.yaml"), "\n")
	if copied != read(t, "deploy/monitoring/alerts.yaml") {
		t.Error("deploy/helm/alerts.yaml is stale: run make deploy/helm/alerts.yaml")
	}
}
