package health

import (
	"fmt"
	"time"
)

// webhookPatience is how long the webhook may fail before it needs attention.
const webhookPatience = time.Minute

// webhook reports that the leader can't notify approvers.
func webhook(c *cluster) []Problem {
	f := c.view.GetWebhookFailure()
	if f == nil || c.leader == nil {
		return nil
	}
	p := Problem{
		CodeWebhookFailing, Notice, c.leader.title(), fmt.Sprintf("the webhook at %s fails, so approvers are not notified: %s", f.GetOrigin(), f.GetCause()),
		f.GetRemedy() + " The leader retries at least once a minute; `exonode request list` shows what waits.",
	}
	if f.GetDuration().AsDuration() >= webhookPatience {
		p.Severity = Warning
	}
	return []Problem{p}
}
