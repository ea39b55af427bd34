package wording

// IncompatibleBuild is what status says of a node whose build is too old or too new.
const IncompatibleBuild = "runs an incompatible build"

// Incompatible returns the sentence with which a node's warning starts for each peer whose build can't work with
// its own. Further sentences may follow after a space.
func Incompatible(nodeID, why string) string {
	return "node " + nodeID + " " + IncompatibleBuild + " (" + why + ")."
}
