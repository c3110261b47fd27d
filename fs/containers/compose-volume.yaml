# A container with a volume in a toystore mount of the host. See containers.md in the manual.
#
#   mkdir -p /mnt/toy/volumes/app && chown 900 /mnt/toy/volumes/app
#   docker compose -f compose-volume.yaml run --rm app
services:
  app:
    # Replace these two lines with your application.
    image: localhost/toystore:latest
    command: [sh, -c, "date >> /shared/visits && cat /shared/visits"]
    volumes:
      - app:/shared

volumes:
  app:
    # Name a directory below the mount point. It does not exist while the store is not mounted, so Docker then
    # refuses to start the container. With the short form, /mnt/toy/volumes/app:/shared, Docker would create it.
    driver_opts: {type: none, o: bind, device: /mnt/toy/volumes/app}
