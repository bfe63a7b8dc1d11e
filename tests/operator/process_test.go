package operator

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// timeout limits every wait for a condition. It is generous because the machine may be busy.
const timeout = 2 * time.Minute

// run runs a program and returns its output.
func run(name string, arguments ...string) (string, error) {
	return output(exec.Command(name, arguments...))
}

func output(command *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s%s", filepath.Base(command.Path), err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), nil
}

// shell runs a script that stops at its first error.
func shell(script string, arguments ...string) error {
	_, err := run("sh", append([]string{"-ec", script, "sh"}, arguments...)...)
	return err
}

// startLogged starts a process that appends its output to the log with this name.
func startLogged(command *exec.Cmd, name string) error {
	log, err := os.OpenFile(workPath("logs", name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	command.Stdout, command.Stderr = log, log
	return command.Start()
}

func readLog(name string) string {
	log, _ := os.ReadFile(workPath("logs", name))
	return string(log)
}

func logTails() string {
	var tails strings.Builder
	logs, _ := os.ReadDir(workPath("logs"))
	for _, log := range logs {
		lines := strings.Split(readLog(log.Name()), "\n")
		fmt.Fprintf(&tails, "--- %s\n", log.Name())
		for _, line := range lines[max(0, len(lines)-10):] {
			fmt.Fprintf(&tails, "%.300s\n", line)
		}
	}
	return tails.String()
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o600)
}

// poll calls check until it succeeds, and returns its last error after the timeout. It gives up if the kubelet fails.
func poll(check func() error) error {
	deadline := time.Now().Add(timeout)
	for {
		if pods != nil && pods.failure() != nil {
			return pods.failure()
		}
		err := check()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}
