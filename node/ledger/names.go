package ledger

// Workspaces returns the workspaces that have entries and begin with prefix, in order. If there are thousands, it returns
// only the first ones. It reads no entry.
func (r Reader) Workspaces(prefix string) ([]string, error) { return r.values(tableWorkspace, prefix) }

// Kinds is like Workspaces, for kinds.
func (r Reader) Kinds(prefix string) ([]string, error) { return r.values(tableKind, prefix) }

func (r Reader) values(t table, prefix string) (values []string, err error) {
	err = r.reading(func() error {
		return r.consistent(func(v viewReader) (err error) {
			values, err = v.store.values(t, prefix, v.view)
			return err
		})
	})
	return values, err
}
