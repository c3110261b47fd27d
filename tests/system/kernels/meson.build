# Each guest takes a processor for minutes, and its deadlines suffer from other tests.
foreach kernel, names : {'default': ['exec', 'coherence'], 'newest': ['exec', 'coherence'], 'exec_lock': ['exec']}
  test('kernel_' + kernel, bash, args: [files('run.sh'), kernel] + names, suite: 'system', timeout: 900,
       is_parallel: false, env: system_env)
endforeach
