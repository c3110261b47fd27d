test('boot', bash, args: [files('boot.sh')], suite: 'system', timeout: 600, priority: 1, env: system_env)
test('boot_by_hand', bash, args: [files('by_hand.sh')], suite: 'system', timeout: 300, env: system_env)
test('boot_shutdown', bash, args: [files('shutdown.sh')], suite: 'system', timeout: 300, env: system_env)
