package celexpr

import (
	"errors"
	"math"
	"strings"

	"cel.dev/cel-go/common/operators"
)

// Errors of an evaluation.
var (
	errOverflow = errors.New("a number is out of range")
	errDivision = errors.New("division by zero")
)

var compareInts = map[string]func(a, b int64) bool{
	operators.Equals:        func(a, b int64) bool { return a == b },
	operators.NotEquals:     func(a, b int64) bool { return a != b },
	operators.Less:          func(a, b int64) bool { return a < b },
	operators.LessEquals:    func(a, b int64) bool { return a <= b },
	operators.Greater:       func(a, b int64) bool { return a > b },
	operators.GreaterEquals: func(a, b int64) bool { return a >= b },
}

var compareTexts = map[string]func(a, b string) bool{
	"startsWith": strings.HasPrefix,
	"endsWith":   strings.HasSuffix,
	"contains":   strings.Contains,
}

var calculate = map[string]func(a, b int64) (int64, error){
	operators.Add: func(a, b int64) (int64, error) {
		sum := a + b
		return checked(sum, (sum > a) == (b > 0))
	},
	operators.Subtract: func(a, b int64) (int64, error) {
		difference := a - b
		return checked(difference, (difference < a) == (b > 0))
	},
	operators.Multiply: func(a, b int64) (int64, error) {
		product := a * b
		return checked(product, a == 0 || product/a == b && (a != -1 || b != math.MinInt64))
	},
	operators.Divide: func(a, b int64) (int64, error) {
		if b == 0 {
			return 0, errDivision
		}
		return checked(a/b, a != math.MinInt64 || b != -1)
	},
	operators.Modulo: func(a, b int64) (int64, error) {
		if b == 0 {
			return 0, errDivision
		}
		return checked(a%b, a != math.MinInt64 || b != -1)
	},
}

func checked(v int64, inRange bool) (int64, error) {
	if !inRange {
		return 0, errOverflow
	}
	return v, nil
}

func constant[T any](v T) expression[T] {
	return func(*Facts) (T, error) { return v, nil }
}

func choose[T any](condition expression[bool], then, otherwise expression[T]) expression[T] {
	return func(f *Facts) (v T, err error) {
		yes, err := condition(f)
		switch {
		case err != nil:
			return v, err
		case yes:
			return then(f)
		}
		return otherwise(f)
	}
}

func binary[T, R any](left, right expression[T], join func(a, b T) (R, error)) expression[R] {
	return func(f *Facts) (v R, err error) {
		a, err := left(f)
		if err != nil {
			return v, err
		}
		b, err := right(f)
		if err != nil {
			return v, err
		}
		return join(a, b)
	}
}
