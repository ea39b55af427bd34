//go:build enterprise

package reach

func (s *Store) Tagged() {
	s.db.Exec("DELETE FROM t") // gap
	s.db.Query("SELECT id FROM t")
	onlyRecorded() // gap
}
