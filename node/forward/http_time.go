package forward

import (
	"errors"
	"fmt"
	"regexp"
	"time"
)

// dating is the value of the setting time. It chooses the time by which a receiver files an entry.
type dating string

const (
	byCommit   dating = "commit"
	byEvent    dating = "event"
	byDelivery dating = "delivery"
)

// dating reads the setting time.
func (s *settings) dating(p *protocol) (dating, error) {
	switch d := dating(s.values["time"]); {
	case d == "":
		return byCommit, nil
	case !p.dated:
		return "", errors.New("time is for the formats splunk and otlp; with others, the receiver's settings choose the date")
	case d == byCommit, d == byEvent, d == byDelivery:
		return d, nil
	}
	return "", errors.New("time: want commit, event or delivery")
}

// of returns a message's date in Unix nanoseconds. Neither Splunk nor OTLP has dates before 1970.
func (d dating) of(m *message) int64 {
	switch {
	case d == byDelivery:
		return time.Now().UnixNano()
	case d == byEvent && m.eventTime > 0:
		return min(m.eventTime, m.time) // a date in the future would hold up all later entries
	}
	return m.time
}

// blamesTime matches the answers with which Loki refuses a record for its time.
var blamesTime = regexp.MustCompile(`(?i)too old|too far behind|too new`)

// oldEntry is the age from which a receiver may refuse an entry without saying why.
const oldEntry = time.Hour

// adviceOnStandIn says what to do if the receiver refuses even the shortest stand-in of a message.
func (h *httpSink) adviceOnStandIn(m *message, err error) string {
	const general = "check the URL and the format, or exclude the entry with filter"
	remedy := "leave out old entries with the filter time_from"
	if h.dating == byEvent {
		remedy = "leave out old events with the filter event_time_from"
	}
	if h.protocol.dated {
		remedy = "set `time: delivery` to send all entries with the current time, or " + remedy
	}
	date := time.Unix(0, h.dating.of(m)).UTC()
	refused, _ := errors.AsType[*refusal](err)
	switch {
	case refused.blamesTime && h.dating == byDelivery:
		return "the receiver refuses the current time: compare its clock with this node's"
	case refused.blamesTime && date.After(time.Now()):
		return fmt.Sprintf("the entry's date, %s, is too new for the receiver: set `time: delivery`", date.Format(time.RFC3339))
	case refused.blamesTime:
		return fmt.Sprintf("the entry's date, %s, is too old for the receiver: %s", date.Format(time.RFC3339), remedy)
	case time.Since(date) > oldEntry:
		return fmt.Sprintf("%s; if its date, %s, is too old for the receiver, %s", general, date.Format(time.RFC3339), remedy)
	}
	return general
}
