package diskqueue

// AppendSegmentHeader is for tests of the format.
var AppendSegmentHeader = appendSegmentHeader

// AppendBatch appends a batch whose first item is first.
func AppendBatch(b []byte, salt uint32, first, acked uint64, items ...string) []byte {
	var body []byte
	for i, item := range items {
		body = appendRecord(body, first+uint64(i), []byte(item))
	}
	return append(appendBatchHeader(b, salt, uint32(len(body)), first, acked, uint32(len(items))), body...)
}

// ParseSegment returns the contents of a segment's header, the number of records, and the end of the
// last valid batch.
func ParseSegment(data []byte) (first, acked uint64, records int, end int64, err error) {
	p, err := parseSegment(data)
	return p.first, p.acked, len(p.records), p.end, err
}
