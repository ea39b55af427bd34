package extracts

import "context"

// addSteps adds the changes of keys in the current epoch, oldest first. It takes a newer checkpoint if a step is later, since
// verifiers doubt one that only retired keys have signed.
func (x *extraction) addSteps(ctx context.Context) error {
	for {
		steps, err := x.Steps.KeySteps(ctx)
		if err != nil {
			return err
		}
		if len(steps) == 0 || steps[len(steps)-1].Size <= x.final.Size {
			for _, step := range steps {
				x.out.Steps = append(x.out.Steps, string(step.Bytes()))
			}
			return nil
		}
		soon, cancel := context.WithTimeout(ctx, x.Timeout)
		err = x.cover(soon, steps[len(steps)-1].Size)
		cancel()
		if err != nil {
			return err
		}
	}
}
