//go:build go1.27

// Find the flags of programs in their source: `go run flags.go PROGRAM… -- MODULE=FOLDER…`.
//
// PROGRAM is the import path of a package main. The program searches every function that main calls, directly or not, and
// prints each registered flag as `PROGRAM FLAG MODULE FILE LINE`. Packages outside the given modules count as empty. So
// nothing else has to be downloaded or compiled, and the source may need a newer Go than the one that is installed.
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
)

// Methods of the packages flag and pflag: `fs.StringVar(&value, "name", …)` and `fs.String("name", …)`.
var (
	bound   = regexp.MustCompile(`^([A-Z][A-Za-z0-9]*)?Var(P|PF)?$`)
	unbound = regexp.MustCompile(`^(Bool|Duration|Float64|U?[Ii]nt(32|64)?|String|StringArray|StringSlice|StringToString)P?$`)
	// The kubelet adopts flags of libraries with `register(global, local, "name")`.
	taken = regexp.MustCompile(`^register[A-Za-z]*$`)
	// Generated code has no flags. It is two thirds of all code.
	generated = regexp.MustCompile(`^zz_generated|\.pb\.go$|^k8s\.io/client-go/(applyconfigurations|informers|kubernetes|listers)/`)
)

type function struct {
	body *ast.BlockStmt
	info *types.Info
}

type sources struct {
	modules   map[string]string
	files     *token.FileSet
	packages  map[string]*types.Package
	functions map[*types.Func]function
}

// Import reads a package from its source. Packages outside the given modules are empty.
func (s *sources) Import(name string) (*types.Package, error) {
	if found, ok := s.packages[name]; ok {
		return found, nil
	}
	_, folder := s.find(name)
	if folder == "" || generated.MatchString(name) {
		last := path.Base(name)
		if regexp.MustCompile(`^v[0-9]+$`).MatchString(last) {
			last = path.Base(path.Dir(name))
		}
		empty := types.NewPackage(name, last)
		empty.MarkComplete()
		s.packages[name] = empty
		return empty, nil
	}
	listed, err := build.Default.ImportDir(folder, 0)
	if err != nil {
		return nil, err
	}
	var parsed []*ast.File
	for _, file := range listed.GoFiles {
		if generated.MatchString(file) {
			continue
		}
		// A file for a newer Go may not parse completely. The rest of it is still useful.
		tree, _ := parser.ParseFile(s.files, filepath.Join(folder, file), nil, parser.SkipObjectResolution)
		parsed = append(parsed, tree)
	}
	info := &types.Info{
		Defs:       map[*ast.Ident]types.Object{},
		Uses:       map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
		Types:      map[ast.Expr]types.TypeAndValue{},
	}
	config := types.Config{Importer: s, Error: func(error) {}, FakeImportC: true}
	checked, _ := config.Check(name, s.files, parsed, info)
	s.packages[name] = checked
	for _, file := range parsed {
		for _, declared := range file.Decls {
			if it, ok := declared.(*ast.FuncDecl); ok && it.Body != nil {
				if known, ok := info.Defs[it.Name].(*types.Func); ok {
					s.functions[known] = function{it.Body, info}
				}
			}
		}
	}
	return checked, nil
}

// The module and the folder of a package.
func (s *sources) find(name string) (string, string) {
	for module := name; module != "."; module = path.Dir(module) {
		if folder, ok := s.modules[module]; ok {
			return module, filepath.Join(folder, strings.TrimPrefix(name, module))
		}
	}
	return "", ""
}

// Calls `tell` for each flag that a function registers, directly or in functions that it calls.
func (s *sources) flags(first *types.Func, tell func(flag string, at token.Position)) {
	seen := map[*types.Func]bool{first: true}
	for waiting := []*types.Func{first}; len(waiting) > 0; {
		next := s.functions[waiting[0]]
		waiting = waiting[1:]
		if next.body == nil {
			continue
		}
		ast.Inspect(next.body, func(node ast.Node) bool {
			switch it := node.(type) {
			case *ast.Ident:
				if used, ok := next.info.Uses[it].(*types.Func); ok && !seen[used.Origin()] {
					seen[used.Origin()] = true
					waiting = append(waiting, used.Origin())
				}
			case *ast.CallExpr:
				if flag := registered(it, next.info); flag != "" {
					tell(flag, s.files.Position(it.Pos()))
				}
			}
			return true
		})
	}
}

// The name of the flag that a call registers, or an empty string.
func registered(call *ast.CallExpr, info *types.Info) string {
	at := -1
	switch called := call.Fun.(type) {
	case *ast.SelectorExpr:
		if bound.MatchString(called.Sel.Name) {
			at = 1
		} else if unbound.MatchString(called.Sel.Name) {
			at = 0
		}
	case *ast.Ident:
		if taken.MatchString(called.Name) {
			at = 2
		}
	}
	if at < 0 || len(call.Args) < 3 {
		return ""
	}
	value := info.Types[call.Args[at]].Value
	if value == nil || value.Kind() != constant.String {
		return ""
	}
	return constant.StringVal(value)
}

func main() {
	debug.SetGCPercent(400)
	build.Default.GOOS, build.Default.GOARCH, build.Default.CgoEnabled = "linux", "amd64", false
	s := &sources{map[string]string{}, token.NewFileSet(), map[string]*types.Package{}, map[*types.Func]function{}}
	var programs []string
	for _, argument := range os.Args[1:] {
		if module, folder, ok := strings.Cut(argument, "="); ok {
			s.modules[module] = folder
		} else if argument != "--" {
			programs = append(programs, argument)
		}
	}
	for _, program := range programs {
		checked, err := s.Import(program)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		first, ok := checked.Scope().Lookup("main").(*types.Func)
		if !ok {
			fmt.Fprintln(os.Stderr, program+" has no main")
			os.Exit(1)
		}
		s.flags(first, func(flag string, at token.Position) {
			for module, folder := range s.modules {
				if file, ok := strings.CutPrefix(at.Filename, folder+"/"); ok {
					fmt.Println(program, flag, module, file, at.Line)
				}
			}
		})
	}
}
