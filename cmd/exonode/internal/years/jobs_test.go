package years

// jobsPerWeek is one per night. The story runs a week's jobs together.
const jobsPerWeek = 7

// jobs each get a token for one day from the platform's operator, and nothing revokes those. That operator may have
// issued only 1,000 tokens at a time, which must never stop a job.
type jobs struct {
	idle
	*story
}

func (j *jobs) begin() {
	j.run(j.staff.able(platform), "grant", "add", jobsName, "submitter", "--scope", appsScope)
}

const jobsName = "nightly"

func (j *jobs) week() {
	robot := j.newRobot()
	defer robot.close()
	var orders []order
	for range jobsPerWeek {
		job := &service{account: account{name: jobsName}}
		robot.issue(&job.account, day)
		orders = append(orders, order{job, j.events.next(jobsName, "app.order")})
	}
	j.cluster.settle()
	for _, err := range j.services.send(orders) {
		must(err)
	}
}
