// Package assay drives a cluster of Assay from a test. `assay` must be on $PATH, or in $ASSAY.
//
// A test that has started a cluster passes only if the verdict is "valid", or the one that it expects with AssertVerdict.
package assay

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"
)

const (
	protocolVersion = 1
	// The answer to a step has no tag.
	noTag = 0
)

// Step is a step of a scenario, such as Step{"isolate": "n2"}.
type Step map[string]any

// The errors with which a client reports the outcome of a request, also wrapped. Any other error fails the test.
var (
	ErrNoEffect       = errors.New("the request had no effect")
	ErrMismatch       = errors.New("the cas found another value")
	ErrUnknownOutcome = errors.New("the request may take effect")
)

// Answer has the fields of all of Assay's lines about steps.
type Answer struct {
	OK      bool
	Error   string
	ID      uint64
	Node    string
	Nodes   []string
	Event   string
	Skipped string
	Answers []struct {
		Node, Outcome, Error string
		Value                any
	}
}

// Verdict is "valid", "anomaly" or "unknown", with its reasons and the path of its report.
type Verdict struct {
	Verdict string
	Reasons []string
	Report  string
	// Summary is the result as a terminal shows it, with the witness of an anomaly.
	Summary string
}

func (v Verdict) String() string {
	return fmt.Sprintf("%s\n\nThe report is %s", strings.TrimSpace(v.Summary), v.Report)
}

// Cluster ends with its test, and also when this process dies.
//
// Its methods may be called from any goroutine, and operations go on while a step lasts. So they never end their caller: the first
// mistake fails the test, and all later calls return at once. Only a test that uses the cluster of a finished test panics.
type Cluster struct {
	// Addresses has the client port of each node. It needs --own-client.
	Addresses map[string]string

	t         clusterOwner
	command   *exec.Cmd
	firstUse  sync.Once
	stepLock  sync.Mutex
	inputLock sync.Mutex
	input     io.WriteCloser
	// Closed at the end of Assay's output. Only then may verdict be read.
	ended   chan struct{}
	verdict Verdict

	lock    sync.Mutex
	lastTag uint64
	waiting map[uint64]chan []byte
	mistake error
	// Whether the verdict has been compared with the one that the test expects.
	isJudged bool
	isUsed   bool
	// A testing.TB panics if it is used after its test.
	isOver bool
}

// clusterOwner is the test that has started a cluster, or the whole run.
type clusterOwner interface {
	Helper()
	Name() string
	Error(...any)
	Failed() bool
	Skipped() bool
}

// mainClusterOwner stands for TestMain, which has no testing.TB.
type mainClusterOwner struct {
	lock      sync.Mutex
	hasFailed bool
}

func (*mainClusterOwner) Helper()       {}
func (*mainClusterOwner) Name() string  { return "TestMain" }
func (*mainClusterOwner) Skipped() bool { return false }

func (o *mainClusterOwner) Error(message ...any) {
	fmt.Printf("--- FAIL: the cluster of TestMain\n%s", fmt.Sprintln(message...))
	o.setFailed()
}

func (o *mainClusterOwner) setFailed() {
	o.lock.Lock()
	defer o.lock.Unlock()
	o.hasFailed = true
}

func (o *mainClusterOwner) Failed() bool {
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.hasFailed
}

// Session is a client whose operations follow one another.
type Session struct {
	cluster *Cluster
	name    string
}

// Start starts a cluster with these flags of `assay run`. Only the goroutine of the test may call it.
func Start(t testing.TB, flags ...string) *Cluster {
	t.Helper()
	if err := preventCaching(); err != nil {
		t.Fatalf("assay: %v", err)
	}
	c, err := launchCluster(t, flags)
	if err != nil {
		t.Fatalf("assay: %v", err)
	}
	t.Cleanup(c.close)
	return c
}

// RunWithCluster runs all tests with one cluster, which it stores in *shared, and then asks for the verdict. It returns the exit status:
//
//	func TestMain(m *testing.M) { os.Exit(RunWithCluster(m, &cluster, "--system-file", "store.toml")) }
//
// It also ends the process itself if only the cluster has failed, because Go would ignore a status that TestMain drops.
func RunWithCluster(m *testing.M, shared **Cluster, flags ...string) int {
	owner := &mainClusterOwner{}
	c, err := launchCluster(owner, flags)
	if err != nil {
		owner.Error(err)
		os.Exit(1)
	}
	*shared = c
	status := m.Run()
	if status != 0 {
		owner.setFailed()
	}
	c.close()
	if status == 0 && owner.Failed() {
		os.Exit(1)
	}
	return status
}

func launchCluster(t clusterOwner, flags []string) (*Cluster, error) {
	program := os.Getenv("ASSAY")
	if program == "" {
		program = "assay"
	}
	command := exec.Command(program, append([]string{"run", "--scenario", "-"}, flags...)...)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	firstLine := make(chan []byte, 1)
	c := &Cluster{Addresses: map[string]string{}, t: t, command: command, input: input, ended: make(chan struct{})}
	c.waiting = map[uint64]chan []byte{noTag: firstLine}
	go c.read(output)
	var greeting struct {
		Version int
		Nodes   []struct{ Name, Address string }
	}
	err = c.receive(firstLine, &greeting)
	if err == nil && greeting.Version != protocolVersion {
		err = fmt.Errorf("the cluster did not start with version %d of the protocol", protocolVersion)
	}
	if err != nil {
		c.stop()
		return nil, err
	}
	for _, node := range greeting.Nodes {
		c.Addresses[node.Name] = node.Address
	}
	return c, nil
}

// preventCaching keeps `go test` from repeating a result after the store has changed.
//
// Go's cache knows only the files of this module that the test's own process has opened, and the store may be anywhere. But it keeps
// no result if such a file is newer than two seconds (hashOpen in cmd/go/internal/test), so one gets a time in the future.
func preventCaching() error {
	if log := flag.Lookup("test.testlogfile"); log != nil && log.Value.String() == "" {
		return nil
	}
	marker := filepath.Join("assay-results", ".gitignore")
	future := time.Now().AddDate(0, 1, 0)
	err := os.MkdirAll(filepath.Dir(marker), 0o777)
	if err == nil {
		err = os.WriteFile(marker, []byte("# Results of Assay\n*\n"), 0o666)
	}
	if err == nil {
		err = os.Chtimes(marker, future, future)
	}
	if err != nil {
		return fmt.Errorf("%w; a cached result would hide changes of the store, so run go test with -count=1", err)
	}
	return nil
}

// Do executes steps as one: no message travels between an event and the actions after it.
func (c *Cluster) Do(steps ...Step) Answer {
	c.t.Helper()
	c.stepLock.Lock()
	defer c.stepLock.Unlock()
	answer, _ := c.ask(noTag, steps)
	return answer
}

// Record records an operation around call, and returns what that has returned. An empty key stands for none.
func (c *Cluster) Record(f, key string, value any, node string, call func() (any, error)) (any, error) {
	c.t.Helper()
	return c.Session("").Record(f, key, value, node, call)
}

// Session names a client. Levels such as read-your-writes need that.
func (c *Cluster) Session(name string) Session {
	return Session{c, name}
}

// Record is Cluster.Record for an operation of this session.
func (s Session) Record(f, key string, value any, node string, call func() (any, error)) (any, error) {
	c := s.cluster
	c.t.Helper()
	invocation := Step{"invoke": f, "value": value, "to": node}
	if key != "" {
		invocation["key"] = key
	}
	if s.name != "" {
		invocation["session"] = s.name
	}
	invoked, err := c.tagged(invocation)
	if err != nil {
		return nil, err
	}
	result, err := call()
	completion := Step{"complete": invoked.ID, "outcome": "fail"}
	switch {
	case err == nil:
		completion["outcome"], completion["value"] = "ok", result
	case errors.Is(err, ErrMismatch):
		completion["error"] = "precondition_failed"
	case errors.Is(err, ErrNoEffect):
		completion["text"] = err.Error()
	case errors.Is(err, ErrUnknownOutcome):
		completion["outcome"], completion["text"] = "info", err.Error()
	default:
		return result, c.fail(fmt.Errorf("%s on %s: %w; if a request can end so, wrap ErrUnknownOutcome or ErrNoEffect", f, node, err))
	}
	if _, refusal := c.tagged(completion); refusal != nil {
		return result, refusal
	}
	return result, err
}

// Verdict ends all faults and the cluster, and checks the history. It does not replace the check at the end of the test, which
// demands "valid". To expect another verdict, call AssertVerdict.
func (c *Cluster) Verdict() Verdict {
	c.t.Helper()
	c.checkOwner()
	verdict := c.judge()
	if verdict.Verdict == "" {
		_ = c.fail(c.ending())
	}
	return verdict
}

// AssertVerdict is Verdict for a test that expects this verdict, such as "anomaly". Any other one fails the test.
func (c *Cluster) AssertVerdict(expected string) Verdict {
	c.t.Helper()
	verdict := c.Verdict()
	c.setJudged()
	if verdict.Verdict != expected {
		_ = c.fail(fmt.Errorf("the test expects the verdict %q, but it is:\n%v", expected, verdict))
	}
	return verdict
}

// AssertValid fails the test unless the verdict is "valid". If it is deferred, a skipped test stays skipped, and a failed test
// gets a second error only for an anomaly.
func (c *Cluster) AssertValid() {
	c.t.Helper()
	c.checkOwner()
	if err := c.objection(); err != nil {
		_ = c.fail(err)
	}
}

func (c *Cluster) setJudged() {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.isJudged = true
}

func (c *Cluster) judge() Verdict {
	c.stepLock.Lock()
	defer c.stepLock.Unlock()
	c.send([]byte(`{"verdict":true}`))
	<-c.ended
	return c.verdict
}

// objection asks for the verdict, and returns it as an error if it must fail the test.
func (c *Cluster) objection() error {
	if c.t.Skipped() || isCalledFrom("runtime.gopanic") {
		return nil
	}
	c.lock.Lock()
	isUsed := c.isUsed
	c.lock.Unlock()
	// The history of a failed test may lack its last reads. A shared cluster has none if all its tests were skipped or not selected.
	needsValid := !c.t.Failed() && (isUsed || !c.isShared())
	c.setJudged()
	switch verdict := c.judge(); {
	case verdict.Verdict == "valid" || (verdict.Verdict != "anomaly" && !needsValid):
		return nil
	case verdict.Verdict == "":
		return c.ending()
	default:
		return errors.New(verdict.String())
	}
}

// isShared tells whether the owner is TestMain or has subtests. The package testing has no method for the latter.
func (c *Cluster) isShared() bool {
	if t, isTest := c.t.(*testing.T); isTest {
		hasSubtests := reflect.ValueOf(t).Elem().FieldByName("hasSub")
		return hasSubtests.IsValid() && !hasSubtests.IsZero()
	}
	_, isMain := c.t.(*mainClusterOwner)
	return isMain
}

// checkOwner panics if a later test uses the cluster, because no verdict would cover that test. Leftover goroutines and cleanups may.
func (c *Cluster) checkOwner() {
	c.lock.Lock()
	isOver := c.isOver
	c.lock.Unlock()
	if isOver && isCalledFrom("testing.tRunner") && !isCalledFrom("testing.(*common).runCleanup") {
		panic(fmt.Sprintf("assay: the cluster has ended with %s; to share it, use subtests or RunWithCluster", c.t.Name()))
	}
}

func isCalledFrom(function string) bool {
	callers := make([]uintptr, 1024)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		frame, hasMore := frames.Next()
		if frame.Function == function || !hasMore {
			return frame.Function == function
		}
	}
}

func (c *Cluster) close() {
	defer c.stop()
	c.lock.Lock()
	needsVerdict := !c.isJudged && c.mistake == nil
	// From now on, a goroutine that is still running cannot fail the test.
	c.isOver = true
	c.lock.Unlock()
	if needsVerdict && !c.t.Failed() {
		if err := c.objection(); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *Cluster) stop() {
	_ = c.input.Close()
	<-c.ended
	// The status only repeats the verdict.
	_ = c.command.Wait()
}

func (c *Cluster) tagged(line Step) (Answer, error) {
	c.t.Helper()
	c.lock.Lock()
	c.lastTag++
	tag := c.lastTag
	c.lock.Unlock()
	line["tag"] = tag
	return c.ask(tag, line)
}

func (c *Cluster) ask(tag uint64, line any) (answer Answer, err error) {
	c.t.Helper()
	c.checkOwner()
	if _, isMain := c.t.(*mainClusterOwner); isMain && flag.Parsed() {
		// Go's cache notes only the files that are opened while the tests run.
		c.firstUse.Do(func() {
			if err := preventCaching(); err != nil {
				_ = c.fail(err)
			}
		})
	}
	reply := make(chan []byte, 1)
	c.lock.Lock()
	c.isUsed = true
	c.waiting[tag] = reply
	err = c.mistake
	c.lock.Unlock()
	var text []byte
	if err == nil {
		text, err = encode(line)
	}
	if err == nil {
		c.send(text)
		err = c.receive(reply, &answer)
	}
	if err == nil && !answer.OK {
		err = fmt.Errorf("%s: %s", text, answer.Error)
	}
	if err != nil {
		return Answer{Error: err.Error()}, c.fail(err)
	}
	return answer, nil
}

// If the pipe is closed, the end of the output tells why.
func (c *Cluster) send(line []byte) {
	c.inputLock.Lock()
	defer c.inputLock.Unlock()
	_, _ = c.input.Write(append(line, '\n'))
}

func (c *Cluster) receive(reply chan []byte, answer any) error {
	select {
	case line := <-reply:
		return json.Unmarshal(line, answer)
	case <-c.ended:
		if len(reply) > 0 {
			return json.Unmarshal(<-reply, answer)
		}
		return c.ending()
	}
}

func (c *Cluster) read(output io.Reader) {
	defer close(c.ended)
	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadBytes('\n')
		var head struct {
			Tag     uint64
			Verdict string
		}
		if err != nil || json.Unmarshal(line, &head) != nil {
			return
		}
		if head.Verdict != "" {
			_ = json.Unmarshal(line, &c.verdict)
			continue
		}
		c.lock.Lock()
		if reply, isWaiting := c.waiting[head.Tag]; isWaiting {
			reply <- line
			delete(c.waiting, head.Tag)
		}
		c.lock.Unlock()
	}
}

func (c *Cluster) ending() error {
	if c.verdict.Verdict == "" {
		return errors.New("assay has ended; its message is on standard error")
	}
	return fmt.Errorf("the run has ended: %v", c.verdict)
}

// fail reports the first mistake, and returns err.
func (c *Cluster) fail(err error) error {
	c.t.Helper()
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.mistake == nil && !c.isOver {
		if t, isTest := c.t.(*testing.T); isTest && t.Name() == "" {
			// Go never reports the errors of a testing.T that TestMain has made up.
			panic(fmt.Sprintf("assay: %v", err))
		}
		c.t.Error(err)
	}
	if c.mistake == nil {
		c.mistake = err
	}
	return err
}

func encode(line any) ([]byte, error) {
	plain, err := withText(reflect.ValueOf(line))
	if err != nil {
		return nil, err
	}
	return json.Marshal(plain)
}

// withText turns bytes into text. encoding/json would write them in base64, and would make all invalid UTF-8 look alike.
func withText(value reflect.Value) (result any, err error) {
	if !value.IsValid() {
		return nil, nil
	}
	if _, encodesItself := value.Interface().(json.Marshaler); encodesItself {
		return value.Interface(), nil
	}
	switch value.Kind() {
	case reflect.Interface, reflect.Pointer:
		return withText(value.Elem())
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return nil, fmt.Errorf("%q is no text in UTF-8; record an encoding of it, such as hex", value.String())
		}
	case reflect.Slice, reflect.Array:
		if value.Kind() == reflect.Slice && value.IsNil() {
			return nil, nil
		}
		if value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8 {
			return withText(reflect.ValueOf(string(value.Bytes())))
		}
		list := make([]any, value.Len())
		for at := 0; at < len(list) && err == nil; at++ {
			list[at], err = withText(value.Index(at))
		}
		return list, err
	case reflect.Map:
		table := map[string]any{}
		for entries := value.MapRange(); err == nil && entries.Next(); {
			table[fmt.Sprint(entries.Key())], err = withText(entries.Value())
		}
		return table, err
	}
	return value.Interface(), nil
}
