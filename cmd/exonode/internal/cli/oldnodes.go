package cli

import "github.com/exonode/exonode/api"

// lackedFilter returns the filter that a released node doesn't know, if that is the cause of an error. Otherwise it returns "".
func lackedFilter(e *api.Error) string {
	for _, name := range []string{"person", "others"} {
		if e.Message == "query parameter "+name+" is unknown" {
			return name
		}
	}
	return ""
}
