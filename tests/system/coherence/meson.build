# Any 4 seeds in a row have all mount options, and any 16 have all setups; see setup_of() in generate.py.
test('coherence', bash, args: [files('run.sh'), '--sequences', '20', '0', '1', '2', '3'], suite: 'system',
  timeout: 180, env: system_env)
test('coherence_replays', bash, suite: 'system', timeout: 180, env: system_env,
  args: [files('run.sh'), '--sequences', '5', '--replay', meson.current_source_dir() / 'sequences'])
test('coherence_setups', bash, suite: 'system', timeout: 900, env: system_env,
  args: [files('run.sh'), '16', '17', '18', '19', '20', '21', '22', '23', '24', '25', '26', '27', '28', '29', '30', '31'])
# Only tests/run --long runs this suite. It multiplies the timeout by 20, which covers the hour.
test('coherence_hour', bash, args: [files('run.sh'), '--minutes', '60'], suite: 'soak', timeout: 300,
  is_parallel: false, env: system_env)
