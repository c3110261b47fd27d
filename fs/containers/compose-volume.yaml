# A container with a volume in a toystore mount of the host. See containers.md in the manual.
#
#   mkdir -p /mnt/toy/docker/app && chown 900 /mnt/toy/docker/app
#   docker compose -f compose-volume.yaml run --rm app
services:
  app:
    # Replace these two lines with your application.
    image: localhost/toystore:latest
    command: [sh, -c, "date >> /shared/visits && cat /shared/visits"]
    # With this label and a restart policy, toystore-docker@mnt-toy.service starts the container after the mount.
    labels: {toystore.mount: /mnt/toy}
    volumes:
      - app:/shared

volumes:
  app:
    # Name a directory below the mount point. It does not exist while the store is not mounted, so Docker then
    # refuses to start the container. With the short form, /mnt/toy/docker/app:/shared, Docker would create it.
    driver_opts: {type: none, o: bind, device: /mnt/toy/docker/app}
