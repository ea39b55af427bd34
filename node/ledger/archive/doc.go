// Package archive keeps one chain's compressed segments in a bucket, which it doesn't trust. It names, lists, checks
// and uploads the objects, and evicts the local segments that they replace. A *pack* is a compressed segment in the
// bucket.
//
// The Archiver works in rounds:
//
//  1. survey.go lists the bucket and the local files, and gives each pack a state (pack.go).
//  2. plan.go turns that into actions. It is a pure function, and decides whether the objects are free of erased payloads.
//  3. apply.go carries the actions out, which changes the states. The round plans again until nothing new is left.
//
// An erasure also waits for the end of unfinished uploads (unfinished.go).
//
// Each change first checks that no other history uses the archive (guard.go, checkpoints.go). A failed check of an
// object, wherever it happened, stops evictions (suspects.go, scrub.go) until the object is right again (refill.go).
//
// The work follows from the files, so a crash or a change of leader may interrupt a round at any point.
// docs/decisions/0018-tiers.md has the reasons.
package archive
