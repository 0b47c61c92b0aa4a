#!/usr/bin/env bash
# A -toolexec wrapper for "go test" that keeps each package's last test binary in DIR. Go links a test binary again for every run that it
# does not have the result of, and that takes longer than most tests. The build ID covers all inputs of a link.
# usage: go test -toolexec 'hack/reuse-links.sh DIR'
set -euo pipefail
dir=$1/${TOOLEXEC_IMPORTPATH:-} id= out= previous=
shift
export GOGC=off GOMEMLIMIT=2GiB # the compiler and the linker run faster with more memory
for argument in "$@"; do
  [ "$previous" != -o ] || out=$argument
  [[ $argument != -buildid=* ]] || id=${argument#-buildid=}
  previous=$argument
done
[ "${1##*/}" = link ] && [ -n "$id" ] && [ -n "$out" ] || exec "$@"

place() { ln -f "$1" "$2" 2>/dev/null || cp "$1" "$2" 2>/dev/null; }
kept=$dir/${id//\//.}
binary=${out%/*}/linked/${out##*/}
mkdir -p "${binary%/*}"
if ! place "$kept" "$binary"; then
  "$@"
  mv "$out" "$binary"
  # Keeping the binary is optional, so a full disk is no error.
  { rm -rf "$dir" && mkdir -p "$dir" && place "$binary" "$kept.new" && mv "$kept.new" "$kept"; } || rm -rf "$dir"
fi
# Go hashes the linker's output, so it gets a small script instead.
printf '#!/usr/bin/env bash\nexec %q "$@"\n' "$binary" >"$out"
chmod +x "$out"
