foreach name : ['backups', 'mirrors', 'public']
  test('s3_copies_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 300, env: system_env)
endforeach
