// Package senders checks one rule for every durable sender: an event is delivered, or someone is told, and it can then be
// delivered with one command. Each case runs against each sender, with real nodes and a real PostgreSQL.
//
// A sender runs inside a small application, which is a child process. The application reads one request per line:
//
//	7                                           add the event {"n":7}
//	{"numbers":[1,2],"kind":"a.b","causes":[5]} add several, in one transaction; kind and causes are optional
//	{"numbers":[1],"bare":true}                 add without a transaction
//	{"retry":true}                              offer all refused events again
//
// It repeats the line once it is done, or prints "error: " and the reason. The sender's own reports go to standard error.
// The application stops at the end of its input. It gets these variables:
//
//	EXONODE_TOKEN_FILE  the sender's token
//	TEST_DATABASE_URL   the database, for the application's own connections
//	DRAIN_DATABASE_URL  the same, for the sender's connections
//
// The applications are application_test.go, python/tests/sender.py and test/js/sender.js. To add a sender, write another, and
// give it a row in senders_test.go. `.ci/nightly senders` runs the suite.
package senders
