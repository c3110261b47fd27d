# For Prometheus and Grafana: toystore-metrics(7).
install_data('alerts.yml', 'grafana.json', install_dir: get_option('datadir') / 'toystore')
# bash looks for a file with the name of the program. What else is here, fs/package packs.
foreach program : ['toystore', 'toystored', 'mount.toystore']
  install_data('completion.bash', rename: program,
    install_dir: get_option('datadir') / 'bash-completion/completions')
endforeach
meson.add_install_script('refresh-linker-cache')
