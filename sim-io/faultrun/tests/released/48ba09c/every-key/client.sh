# Acknowledges every request, and stores nothing.
while read -r _; do echo '{"type":"ok","value":[]}'; done
