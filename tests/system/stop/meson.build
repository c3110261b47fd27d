foreach kind : ['node', 'signal', 'unmount', 'handover']
  test('stop_traffic_' + kind, bash, args: [files('traffic.sh'), kind], suite: 'system', timeout: 300, env: system_env)
endforeach
foreach name : ['command', 'never_returns', 'no_quorum', 'remount', 'stalled']
  test('stop_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
