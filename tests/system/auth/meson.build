foreach name : ['ordinary_user', 'rights', 'secret', 'secret_changes', 'secret_handshake', 'slow_handshake']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
