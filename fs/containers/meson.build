# The files that users apply. fs/image puts the scripts of this directory into the image.
install_data('compose.yaml', 'compose-cluster.yaml', 'compose-volume.yaml', 'kubernetes.yaml',
  install_dir: get_option('datadir') / 'toystore/containers')
