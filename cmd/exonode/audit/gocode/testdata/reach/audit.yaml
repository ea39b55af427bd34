witness: [example.com/reach.record, example.com/reach.recordAll]
exempt:
- {in: ./old.go, reason: migrations}
