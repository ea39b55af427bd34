package node

import "github.com/exonode/exonode/node/datadir"

// RecoverConfig names the stopped node from which a cluster is recovered, and says how.
type RecoverConfig struct {
	// DataDir is the survivor's data directory. No node may run on it.
	DataDir string
	datadir.Recovery

	platform Platform // for tests
}

// Recover runs [datadir.Recover] with the settings of a node's storage.
func Recover(cfg RecoverConfig) (datadir.RecoveryPlan, error) {
	return datadir.Recover(cfg.dir(), cfg.Recovery)
}

// PlanRecovery runs [datadir.PlanRecovery] with the settings of a node's storage.
func PlanRecovery(cfg RecoverConfig) (datadir.RecoveryPlan, error) {
	return datadir.PlanRecovery(cfg.dir(), cfg.Recovery)
}

func (c RecoverConfig) dir() datadir.Config {
	return stoppedDir(Config{DataDir: c.DataDir, Platform: c.platform})
}
