// Package sealingtest creates age keys for tests.
package sealingtest

import "filippo.io/age"

// ClassicKey returns an X25519 key pair, as age-keygen created by default before version 1.4.
func ClassicKey() (*age.X25519Identity, error) {
	return age.GenerateX25519Identity() //nolint:staticcheck // users have such keys, and stored copies need them
}
