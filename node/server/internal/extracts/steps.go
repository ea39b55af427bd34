package extracts

import "context"

// steps returns the changes of keys in the current epoch, oldest first. They include those before the extract's checkpoint.
func (x *extraction) steps(ctx context.Context) ([]string, error) {
	steps, err := x.Steps.KeySteps(ctx)
	var texts []string
	for _, step := range steps {
		texts = append(texts, string(step.Bytes()))
	}
	return texts, err
}
