foreach name : ['keys', 'requests']
  test('s3_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
subdir('bucket')
subdir('object')
subdir('versions')
subdir('copies')
subdir('lifecycle')
