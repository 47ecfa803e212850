# Grants every request, always with the same token.
while read -r _; do echo '{"type":"ok","value":1}'; done
