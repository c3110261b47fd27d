test('boot_by_hand', bash, args: [files('by_hand.sh')], suite: 'system', timeout: 300, env: system_env)
