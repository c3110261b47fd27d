foreach name : ['expectations', 'objects', 'races', 'traces', 'trouble']
  test('s3_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 1800,
       env: system_env)
endforeach
test('s3_slow_transfers', bash, args: files('slow_transfers.sh'), suite: 'system', timeout: 600, env: system_env)
