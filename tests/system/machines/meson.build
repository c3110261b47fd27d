# Emulated machines need all processors. The times are those of emulation.
foreach name : ['outages', 'timing', 'upgrade', 'arm64', 'exports']
  test('machines_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 1800, is_parallel: false,
       env: system_env)
endforeach
