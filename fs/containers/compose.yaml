# One toystore node with S3 on port 9000. See containers.md in the manual.
#
#   export TOYSTORE_ACCESS_KEY=admin TOYSTORE_SECRET_KEY=...
#   docker compose up -d
services:
  toystore:
    image: localhost/toystore:latest
    restart: unless-stopped
    stop_grace_period: 60s
    ports:
      - "9000:9000"
    environment:
      # The first key of the new cluster. Once it exists, the variables may be unset.
      TOYSTORE_ACCESS_KEY: ${TOYSTORE_ACCESS_KEY:-}
      TOYSTORE_SECRET_KEY: ${TOYSTORE_SECRET_KEY:-}
    volumes:
      - data:/data
      - scratch:/var/tmp # for the temporary files of large commands, such as backups
    read_only: true
    cap_drop: [ALL]

volumes:
  data:
  scratch:
