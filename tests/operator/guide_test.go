package operator

import (
	"os"
	"strings"
)

func guide() string {
	text, err := os.ReadFile(os.Getenv("OPERATOR_TEST_GUIDE"))
	if err != nil {
		panic(err)
	}
	return string(text)
}

// guideBlock returns the guide's first fenced code block that contains this text.
func guideBlock(text string) string {
	for i, part := range strings.Split(guide(), "```") {
		if _, block, _ := strings.Cut(part, "\n"); i%2 == 1 && strings.Contains(block, text) {
			return block
		}
	}
	panic("the guide has no code block with " + text)
}

// guideArguments returns the arguments of the guide's first command that starts with this text.
func guideArguments(prefix string) []string {
	for line := range strings.Lines(strings.ReplaceAll(guide(), "\\\n", "")) {
		if strings.HasPrefix(line, "    "+prefix) {
			return strings.Fields(line)[1:]
		}
	}
	panic("the guide has no command that starts with " + prefix)
}
