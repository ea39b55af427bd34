// Command first submits an event. docs/apps/CLIENT.md shows it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

func main() {
	c, err := client.New(client.Config{
		Addresses: []string{"127.0.0.1:7482"}, // of several nodes, if there are any
		Workspace: "payments",
		Source:    "urn:service:refunds",
		Token:     token, // exonode dev needs none
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ack, err := c.Append(context.Background(), chain.Event{
		Kind:    "refund.issue",
		Subject: "order-17",
		Payload: []byte(`{"cents": 1250}`),
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("entry", ack.Sequence)
}

func token(context.Context) (string, error) { return os.Getenv("EXONODE_TOKEN"), nil }
