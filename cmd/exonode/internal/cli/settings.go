package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/yamldoc"
)

// envPrefix begins the environment variable of every flag.
const envPrefix = "EXONODE_"

// EnvName returns the environment variable of a setting, such as EXONODE_TLS_CA for --tls-ca.
func EnvName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// settle sets each flag that the command line leaves out from the environment or the config file. The
// flag's own parser reads both, so a value means the same everywhere.
func settle(cmd *cobra.Command, path string) error { return settleAmong(cmd.Root(), cmd, path) }

// settleAmong is settle for a command that may be outside root, which has the names of all settings.
func settleAmong(root, cmd *cobra.Command, path string) error {
	if path == "" {
		path = os.Getenv(EnvName("config"))
	}
	file, err := readConfig(path, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if file == nil {
		file = new(configFile)
	}
	if err := file.checkNames(root); err != nil {
		return err
	}
	file.noteWorkspace(cmd.Flags())
	var errs []error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Changed || f.Name == "config" || IsOperand(f) {
			return
		}
		if f.Name == "workspace" {
			errs = append(errs, file.applyWorkspace(cmd, f))
		} else {
			errs = append(errs, file.apply(f))
		}
	})
	return errors.Join(errs...)
}

// apply sets a flag from the environment or, failing that, from the file.
func (c *configFile) apply(f *pflag.Flag) error {
	if value, ok := os.LookupEnv(EnvName(f.Name)); ok {
		return set(f, []string{value}, EnvName(f.Name))
	}
	if f.Name == "data-dir" && os.Getenv(EnvName("data")) != "" {
		// Other unknown variables are ignored. This one would leave the command with the wrong directory.
		return Usagef("%s is no setting: for the data directory, set %s", EnvName("data"), EnvName(f.Name))
	}
	if s, ok := c.settings[f.Name]; ok && !s.unset {
		return set(f, s.values, c.place(s.line))
	}
	return nil
}

// settingKey marks flags that the environment and the config file may set. All others are operands: they say
// what one command is about. A data directory in the environment is meant for serve, and must not become the
// payload of submit.
const settingKey = "exonode_setting"

// MarkSettings marks the named flags as settings. Without names, it marks all flags defined so far.
func MarkSettings(flags *pflag.FlagSet, names ...string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if len(names) == 0 || slices.Contains(names, f.Name) {
			_ = flags.SetAnnotation(f.Name, settingKey, []string{"true"}) // the flag exists
		}
	})
}

// IsOperand reports whether a flag can only be given on the command line, unlike a setting.
func IsOperand(f *pflag.Flag) bool { return f.Annotations[settingKey] == nil }

// set gives a flag the values that the environment or a file has for it.
func set(f *pflag.Flag, values []string, from string) error {
	if f.Value.Type() == "bool" {
		values = slices.Clone(values)
		for i, v := range values {
			values[i] = cmp.Or(map[string]string{"yes": "true", "on": "true", "no": "false", "off": "false"}[strings.ToLower(v)], v)
		}
	}
	list, isList := f.Value.(pflag.SliceValue)
	switch {
	case len(values) != 1 && !isList:
		return Usagef("%s: --%s takes one value, and this is a list of %d", from, f.Name, len(values))
	case len(values) == 0:
		_ = list.Replace(nil) // there is nothing to parse
	}
	for _, v := range values { // a list's first value replaces its default, and the others are added
		if err := f.Value.Set(v); err != nil {
			return Usagef("%s: %w", from, badValue("--"+f.Name, f, v, err))
		}
	}
	f.Changed = true
	return nil
}

// configFile holds a config file's settings, by flag name.
type configFile struct {
	path     string
	settings map[string]setting
}

type setting struct {
	values []string
	line   int
	// unset: the value is null, ~ or empty, as templates write it. The flag keeps its default.
	unset bool
}

// place returns the position of a line, for messages.
func (c *configFile) place(line int) string {
	return fmt.Sprintf("config file %s, line %d", c.path, line)
}

// readConfig reads the config file. Without a path, it reads the one in the user's configuration directory, if
// there is one, and otherwise returns nil. The environment may name another user's home: if this user can't read
// the file there, it isn't meant for this user.
func readConfig(path string, notes io.Writer) (*configFile, error) {
	optional := path == ""
	if optional {
		dir, err := os.UserConfigDir()
		if err != nil {
			return nil, nil // without a home, there is no config file
		}
		path = filepath.Join(dir, "exonode", "config.yaml")
	}
	b, err := smallfile.Text(path, smallfile.Settings)
	if optional && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)) {
		return nil, nil
	}
	if optional && errors.Is(err, fs.ErrPermission) {
		if _, err := os.Stat(path); err == nil {
			fmt.Fprintf(notes, "the settings in %s are not used: this user may not read them\n", path)
		}
		return nil, nil
	}
	if err != nil {
		return nil, Misuse(CodeFile, "", fmt.Errorf("read the config file: %w", err))
	}
	return parseConfig(path, b)
}

func parseConfig(path string, text []byte) (*configFile, error) {
	c := &configFile{path: path, settings: map[string]setting{}}
	root, err := yamldoc.Parse(text)
	if errors.Is(err, yamldoc.ErrEmpty) || err == nil && yamldoc.IsNull(root) {
		return c, nil
	}
	if err != nil {
		return nil, Usagef("config file %s: %w", path, err)
	}
	if root.Kind != yaml.MappingNode {
		return nil, Usagef("%s: want settings such as `timeout: 30s`, one per line", c.place(root.Line))
	}
	for i := 0; i < len(root.Content); i += 2 {
		key := root.Content[i]
		value := root.Content[i+1]
		if first, twice := c.settings[key.Value]; twice {
			return nil, Usagef("%s: %s is already set on line %d", c.place(key.Line), key.Value, first.line)
		}
		s := setting{line: key.Line, unset: yamldoc.IsNull(value)}
		items := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			items = value.Content
		}
		for _, item := range items {
			if item.Kind != yaml.ScalarNode {
				return nil, Usagef("%s: %s: want a value or a list of values", c.place(item.Line), key.Value)
			}
			if !yamldoc.IsNull(item) {
				s.values = append(s.values, item.Value)
			}
		}
		c.settings[key.Value] = s
	}
	return c, nil
}

// checkNames returns an error for a name that isn't a setting of any command.
func (c *configFile) checkNames(root *cobra.Command) error {
	known := make(map[string]bool) // false: only the command line sets it
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { known[f.Name] = known[f.Name] || !IsOperand(f) })
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(root)
	for _, name := range slices.Sorted(maps.Keys(c.settings)) {
		isSetting, isFlag := known[name]
		place := c.place(c.settings[name].line)
		switch {
		case !isFlag:
			if flag := strings.ReplaceAll(strings.ToLower(name), "_", "-"); known[flag] {
				return Usagef("%s: no flag is called %s: write %s", place, name, flag)
			}
			return Usagef("%s: no flag is called %s", place, name)
		case !isSetting:
			for _, other := range slices.Sorted(maps.Keys(known)) {
				if known[other] && abbreviates(name, other) {
					return Usagef("%s: --%s can only be set on the command line: did you mean %s?", place, name, other)
				}
			}
			return Usagef("%s: --%s can only be set on the command line", place, name)
		}
	}
	return nil
}

// SettingSources lists where a command's settings come from.
func SettingSources(cmd *cobra.Command, configFile string) []string {
	out := []string{"defaults"}
	if configFile != "" {
		out = append(out, fmt.Sprintf("file %s", configFile))
	}
	env := false
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		_, ok := os.LookupEnv(EnvName(f.Name))
		env = env || ok && !IsOperand(f)
	})
	if env {
		out = append(out, "environment")
	}
	return append(out, "flags")
}

// ShownSettings returns a command's settings for the archive. It hides URLs, which can contain credentials.
func ShownSettings(cmd *cobra.Command) map[string]string {
	shown := make(map[string]string)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		shown[f.Name] = f.Value.String()
		if strings.Contains(shown[f.Name], "://") {
			shown[f.Name] = "[hidden]"
		}
	})
	return shown
}
