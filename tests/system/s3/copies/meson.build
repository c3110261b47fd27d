foreach name : ['backups', 'batches', 'costs', 'links', 'locks', 'mirrors', 'public', 'recovery', 'renames',
                'replaced']
  test('s3_copies_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach
