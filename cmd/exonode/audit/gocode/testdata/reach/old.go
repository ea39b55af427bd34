package reach

func (s *Store) Old() { s.db.Exec("DROP TABLE v") } // exempt
