// Package celexpr has the conditions of a policy's rules.
//
// A condition is an expression of the Common Expression Language, in the profile cel/1. The profile
// has integers, strings, booleans, and lists of literals on the right of "in". It has no macros,
// loops, time zones or regular expressions. Variables and Functions list all its names. A
// condition's meaning is frozen with its profile, because every later version replays the chain.
//
// The library only parses a condition and checks its types. This package then compiles the tree,
// rejects unknown nodes, and evaluates the result. Without loops, the cost of an evaluation is known
// at compile time. The vectors in testdata and a comparison with the library's evaluator guard
// against changes in the library.
//
// The package is pure. Packages gates and gates/policyfile call it.
package celexpr
