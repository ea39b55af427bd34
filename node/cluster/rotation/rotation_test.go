//level:full

package rotation

import (
	"errors"
	"reflect"
	"testing"

	"github.com/exonode/exonode/transport"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func secret() transport.Secret { return must(transport.NewSecret()) }

func TestRotate(t *testing.T) {
	a, b, c := secret(), secret(), secret()
	once := must(State{}.Rotate(a, a, b, Position{Size: 1}))
	twice := must(once.Rotate(a, b, c, Position{Size: 2}))
	for i, want := range []struct {
		state         State
		file, inForce transport.Secret
	}{{State{}, a, a}, {once, a, b}, {once, b, b}, {once, c, c}, {twice, a, c}, {twice, b, c}} {
		if !must(want.state.InForce(want.file)).Equal(want.inForce) {
			t.Errorf("case %d: another secret is in force", i)
		}
	}
	for i, want := range []struct {
		current, next transport.Secret
		err           error
	}{{a, b, nil}, {a, c, ErrNotCurrent}, {c, b, ErrNotCurrent}, {b, a, ErrUsed}, {b, b, ErrUsed}} {
		if got, err := once.Rotate(a, want.current, want.next, Position{Size: 3}); !errors.Is(err, want.err) || !reflect.DeepEqual(got, once) {
			t.Errorf("case %d: generation %d, error %v, want no change and %v", i, got.Generation, err, want.err)
		}
	}
}

func TestConcurrentRotationsConverge(t *testing.T) {
	a, b, c, d := secret(), secret(), secret(), secret()
	left, right := must(State{}.Rotate(a, a, b, Position{Size: 4})), must(State{}.Rotate(a, a, c, Position{Size: 5}))
	states := []State{{}, left, right, must(left.Rotate(a, b, d, Position{Size: 6}))}
	merge := func(x, y State) State { return must(Merge(x, y)) }
	for _, x := range states {
		for _, y := range states {
			for _, z := range states {
				if !reflect.DeepEqual(merge(merge(x, y), z), merge(y, merge(z, merge(x, x)))) {
					t.Fatal("the order of merges matters")
				}
			}
		}
	}
	both := merge(left, right)
	if winner := must(both.InForce(a)); !winner.Equal(must(both.InForce(b))) || !winner.Equal(must(both.InForce(c))) {
		t.Error("nodes with different files use different secrets")
	}
}
