package bench

import (
	"fmt"
	"html"
	"io"
)

// The chart's measures, in pixels.
const (
	chartNames   = 160 // the width of the systems' names
	chartMargin  = 8
	panelWidth   = 178
	longestBar   = 112
	chartLine    = 18
	panelsPerRow = 4
)

// The chart is transparent, so its colours must be readable on both light and dark pages.
const (
	chartGrey = "#737b85"
	chartBlue = "#2f78e8"
)

// SVG draws the rates of the first system and the durable peers as a bar chart, with a panel per cell.
// Each panel has its own scale, which starts at zero. The rates are the sustained ones, if all systems have them.
func (c *Contest) SVG(w io.Writer) error {
	var shown []int
	for i, s := range c.Systems {
		if i == 0 || s.DurablePeer {
			shown = append(shown, i)
		}
	}
	rate := sustainedRate
	caption := "Sustained events per second"
	for _, h := range c.Heats {
		for _, i := range shown {
			if r := h.Results[i]; r != nil && r.Sustained == 0 {
				rate = burstRate
				caption = "Events per second"
			}
		}
	}
	var body []byte
	text := func(x, y int, style, content string) {
		body = fmt.Appendf(body, "<text x=\"%d\" y=\"%d\"%s>%s</text>\n", x, y, style, html.EscapeString(content))
	}
	panelHeight := (len(shown)+1)*chartLine + 14
	for n, h := range c.Heats {
		x := chartNames + n%panelsPerRow*panelWidth
		y := 14 + n/panelsPerRow*panelHeight
		text(x, y, ` font-weight="600"`, h.label())
		fastest := 0.0
		for _, i := range shown {
			if r := h.Results[i]; r != nil {
				fastest = max(fastest, rate(r))
			}
		}
		for _, i := range shown {
			y += chartLine
			style := ""
			barStyle := ` opacity=".6"`
			if i == 0 {
				style = fmt.Sprintf(` fill=%q font-weight="600"`, chartBlue)
				barStyle = fmt.Sprintf(` fill=%q`, chartBlue)
			}
			if n%panelsPerRow == 0 {
				text(x-chartMargin, y, style+` text-anchor="end"`, c.Systems[i].Name)
			}
			r := h.Results[i]
			if r == nil {
				text(x, y, style, "-")
				continue
			}
			length := max(1, int(longestBar*rate(r)/fastest+.5))
			body = fmt.Appendf(body, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"12\"%s/>\n", x, y-10, length, barStyle)
			text(x+length+4, y, style, number(rate(r)))
		}
	}
	bottom := 12 + (len(c.Heats)+panelsPerRow-1)/panelsPerRow*panelHeight
	text(chartMargin, bottom, "", fmt.Sprintf("%s that a quorum of %d nodes has synced; %d bytes each, %d CPUs in all. Each panel has its own scale.",
		caption, c.Config.Nodes, c.Config.Payload, c.Machine.CPUs))
	_, err := fmt.Fprintf(w, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img" `+
		`font-family="Helvetica, Arial, sans-serif" font-size="12" fill=%q>`+"\n<title>Events per second, by load and system</title>\n%s</svg>\n",
		chartNames+panelsPerRow*panelWidth, bottom+8, chartGrey, body)
	return err
}
