foreach name : ['expectations', 'objects', 'races', 'trouble']
  test('s3_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 1800,
       env: system_env)
endforeach
