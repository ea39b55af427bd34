// Package audit is a team's own audit log.
package audit

import "os"

type Log struct{ f *os.File }

// Record writes a line. The write itself needs no record.
func (l *Log) Record(kind, subject string) error {
	_, err := l.f.WriteString(kind + " " + subject + "\n")
	return err
}
