package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
)

// Each rule is its name and the way to rewrite a line that breaks it.
const (
	severalValues = "several values in one statement: give each value a statement of its own"
	effectInIf    = "side effect in the header of an if: move the statement before the if, " +
		"or test the err, ok or new variable that it sets"
)

var (
	errName = regexp.MustCompile(`(^|\.)err([A-Z0-9]\w*)?$|Err(or)?$`)
	okName  = regexp.MustCompile(`(^|\.)(ok|found)([A-Z0-9]\w*)?$|(OK|Ok|Found)$`)
)

// assignsSeveral reports whether an assignment or declaration lists several values that are not one swap.
func assignsSeveral(targets, values []ast.Expr) bool {
	return len(values) > 1 && !isSwap(targets, values)
}

// isSwap reports whether each value depends on every other target, directly or through other values.
// No part of such a statement can run before the rest: a, b = b, a%b.
func isSwap(targets, values []ast.Expr) bool {
	if len(targets) != len(values) {
		return false
	}
	for start := range values {
		reached := []int{start}
		for next := 0; next < len(reached); next++ {
			for i, target := range targets {
				if !slices.Contains(reached, i) && reads(values[reached[next]], target) {
					reached = append(reached, i)
				}
			}
		}
		if len(reached) < len(targets) {
			return false
		}
	}
	return true
}

// hasEffect reports whether the header of an if has a statement other than these: a declaration of a
// variable that the condition reads, and an assignment from one expression whose last target is an error or
// an ok that the condition tests. Syntax does not show what a call does, so the condition is not judged.
func hasEffect(stmt *ast.IfStmt) bool {
	assign, ok := stmt.Init.(*ast.AssignStmt)
	if !ok {
		return stmt.Init != nil
	}
	if assign.Tok == token.DEFINE {
		return !slices.ContainsFunc(assign.Lhs, func(name ast.Expr) bool { return reads(stmt.Cond, name) })
	}
	if assign.Tok != token.ASSIGN || len(assign.Rhs) > 1 {
		return true
	}
	return !testsOutcome(stmt.Cond, assign.Lhs)
}

// testsOutcome reports whether a part of the condition tests the last target as an error or as an ok.
// An error needs a name that says so. The last of several results is an ok under any name if it is a boolean.
func testsOutcome(cond ast.Expr, targets []ast.Expr) bool {
	last := targets[len(targets)-1]
	name := types.ExprString(last)
	switch cond := ast.Unparen(cond).(type) {
	case *ast.UnaryExpr:
		return cond.Op == token.NOT && testsOutcome(cond.X, targets)
	case *ast.BinaryExpr:
		if cond.Op == token.LAND || cond.Op == token.LOR {
			return testsOutcome(cond.X, targets) || testsOutcome(cond.Y, targets)
		}
		equality := cond.Op == token.EQL || cond.Op == token.NEQ
		return equality && errName.MatchString(name) && reads(cond, last)
	case *ast.CallExpr:
		return errName.MatchString(name) && reads(cond, last)
	default:
		return types.ExprString(cond) == name && (len(targets) > 1 || okName.MatchString(name))
	}
}

// reads reports whether the target occurs in the expression. A field with the target's name does not count.
func reads(expr, target ast.Expr) bool {
	name := types.ExprString(ast.Unparen(target))
	fields := map[ast.Expr]bool{}
	for node := range ast.Preorder(expr) {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			fields[node.Sel] = true
		case *ast.KeyValueExpr:
			fields[node.Key] = true
		}
		if part, ok := node.(ast.Expr); ok && !fields[part] && types.ExprString(part) == name {
			return true
		}
	}
	return false
}
