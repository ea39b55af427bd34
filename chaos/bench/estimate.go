package bench

import (
	"fmt"
	"math"
)

// Estimate is a geometric mean, with its 95% confidence interval.
type Estimate struct {
	Mean float64 `json:"mean"`
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// studentT has the 97.5th percentiles of Student's distribution, from one degree of freedom on. With more rounds, the
// last one makes an interval up to 12% too wide.
var studentT = []float64{12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.20}

// pairedRatio estimates a figure of a's rounds, divided by that of b's. It returns the zero Estimate unless there are
// at least two pairs, and all have the figure.
func pairedRatio(a, b []round, figure func(round) float64) Estimate {
	if len(a) != len(b) || len(a) < 2 {
		return Estimate{}
	}
	n := float64(len(a))
	var logs []float64
	var mean, variance float64
	for i := range a {
		if figure(a[i]) <= 0 || figure(b[i]) <= 0 {
			return Estimate{}
		}
		logs = append(logs, math.Log(figure(a[i])/figure(b[i])))
		mean += logs[i] / n
	}
	for _, log := range logs {
		variance += (log - mean) * (log - mean) / (n - 1)
	}
	margin := studentT[min(len(a)-1, len(studentT))-1] * math.Sqrt(variance/n)
	return Estimate{math.Exp(mean), math.Exp(mean - margin), math.Exp(mean + margin)}
}

// text formats an estimate. It returns "" for the zero one.
func (e Estimate) text() string {
	if e.Mean == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", e.Mean, e.Low, e.High)
}
