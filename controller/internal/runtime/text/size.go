package text

import "fmt"

// Size formats bytes in binary units: "512 B", "1.5 MiB".
func Size(bytes int64) string {
	if bytes < 1024 {
		return fmt.Sprintf("%d B", bytes)
	}

	// From this value on, one decimal would be printed as 1024.0, so the next unit is used.
	const roundsToNextUnit = 1023.95
	value := float64(bytes) / 1024
	unit := 0
	for value >= roundsToNextUnit {
		value /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTPE"[unit])
}
