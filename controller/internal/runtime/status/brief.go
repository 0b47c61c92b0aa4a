package status

// Brief keeps one complaint from filling the whole message.
func Brief(s string) string {
	const most = 400
	if runes := []rune(s); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return s
}
