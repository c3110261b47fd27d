install_man(
  'mount.toystore.8',
  'toystore-backup.7', 'toystore-exports.7', 'toystore-http.7', 'toystore-metrics.7',
  'toystore-mirror.7', 'toystore-protocol.7', 'toystore-semantics.7', 'toystore-snapshots.7',
  'toystore-trouble.7',
  'toystore.1',
  'toystored.8',
)
install_data(
  'README.md', 'tutorial.md', 'concepts.md', 'deployment.md', 'operations.md', 's3.md', 's3-versions.md', 'minio.md',
  's3-recovery.md', 'benchmarks.md', 'containers.md', 'upgrade.md', 'erase.md', 'users.md', 'nfs-on-zfs.md',
  'cluster.svg', 'status-page.png',
  install_dir: get_option('datadir') / 'doc/toystore',
)
