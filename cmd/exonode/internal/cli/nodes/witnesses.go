package nodes

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/checkpoints"
)

// loadWitnesses reads the file of --witnesses, and adds it to a set.
func (f *serveFlags) loadWitnesses(a *cli.App, set *reread.Set, cfg *node.Checkpoints) error {
	if f.witnesses == "" {
		return nil
	}
	source := a.PolicySource(f.witnesses, func(p *checkpoint.Policy) error {
		if err := checkpoints.CheckWitnesses(p); err != nil {
			return cli.Misuse(cli.CodePolicy, "the file needs a line `witness NAME VKEY URL` per outside witness, and a quorum of them; logs that this node cosigns belong in --witness-logs",
				fmt.Errorf("--witnesses %s: %w", f.witnesses, err))
		}
		return nil
	})
	source.Describe = describeWitnesses
	file, err := reread.Load(set, source)
	if err != nil {
		return err
	}
	cfg.Witnesses = file.Value()
	cfg.RenewWitnesses = file.Value
	return nil
}

// loadWitnessLogs does the same for --witness-logs.
func (f *serveFlags) loadWitnessLogs(a *cli.App, set *reread.Set, cfg *node.Checkpoints) error {
	if f.witnessLogs == "" {
		return nil
	}
	source := a.PolicySource(f.witnessLogs, func(p *checkpoint.Policy) error {
		if len(p.Logs) == 0 {
			return cli.Misuse(cli.CodePolicy, "add a line `log VKEY` for each log that this node cosigns", fmt.Errorf("trust file %s names no log", f.witnessLogs))
		}
		return nil
	})
	source.Describe = describeWitnessedLogs
	file, err := reread.Load(set, source)
	if err != nil {
		return err
	}
	cfg.RenewWitnessLogs = func() (keys []checkpoint.Key) {
		for _, l := range file.Value().Logs {
			keys = append(keys, l.Key)
		}
		return keys
	}
	cfg.WitnessLogs = cfg.RenewWitnessLogs()
	return nil
}

// describeWitnesses leaves out the parts of a URL that may be secret.
func describeWitnesses(p *checkpoint.Policy, _ [][]byte) (settings []reread.Setting) {
	for _, w := range p.Witnesses {
		u, _ := url.Parse(w.URL) // CheckWitnesses has accepted it
		details := fmt.Sprintf(" at %s://%s, key %s", u.Scheme, u.Host, describeKey(w.Key))
		settings = append(settings, reread.Setting{Name: "witness " + w.Name, Details: details, Private: w.URL})
	}
	for _, g := range p.Groups {
		details := fmt.Sprintf(": %d of %s", g.Threshold, strings.Join(g.Members, " "))
		settings = append(settings, reread.Setting{Name: "group of witnesses " + g.Name, Details: details})
	}
	return append(settings, reread.Setting{Name: "quorum of witnesses", Details: ": " + p.Quorum})
}

func describeWitnessedLogs(p *checkpoint.Policy, _ [][]byte) (settings []reread.Setting) {
	for _, l := range p.Logs {
		settings = append(settings, reread.Setting{Name: "witnessed log " + describeKey(l.Key)})
	}
	return settings
}

// describeKey returns a key's name, and a digest of its text. The text of an ML-DSA key has about 1,800 bytes.
func describeKey(key checkpoint.Key) string {
	return fmt.Sprintf("%s %.16x", key.Name, sha256.Sum256([]byte(key.String())))
}
