# Sends the digits of each request as one line. The line that comes back is the value.
while read -r request; do
    if { echo "${request//[!0-9]/}" >&3 && read -r -t 1 value <&3; } 2>/dev/null 3<>"/dev/tcp/$1/7000"; then
        echo "{\"type\": \"ok\", \"value\": $value}"
    else
        echo '{"type": "info"}'
    fi
done
