# The classic tracker. Its sign-up needs no mail, and other mail goes to a file.
services:
  roundup:
    command:
      - sh
      - -ec
      - |
        if [ ! -f /data/ready ]; then
          rm -rf /data/tracker
          roundup-admin -i /data/tracker install classic sqlite \
            tracker_web=http://roundup:8080/,mail_domain=example.com,mail_host=localhost,mail_debug=/tmp/mail,instant_registration=yes
          roundup-admin -i /data/tracker initialise test-only
          touch /data/ready; sync
        fi
        exec gunicorn --bind 0.0.0.0:8080 --workers ${WORKERS:-4} --preload 'roundup.cgi.wsgi_handler:RequestDispatcher("/data/tracker")'
    restart: always
    ports: ["8080:8080"]
    volumes: ["tracker:/data"]
volumes: {tracker: {}}
