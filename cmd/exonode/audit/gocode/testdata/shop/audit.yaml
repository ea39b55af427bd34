witness: ["(*example.com/shop/audit.Log).Record", example.com/shop/store.Trail.Commit]
state: [example.com/shop/store.Index]
changes:
- call: (example.com/shop/store.Gateway).Refund
  kind: refund.create
  permit: true
- example.com/shop/store.Conn.Execute
exempt:
- in: example.com/shop/store.Cache
  reason: rebuilt at start
