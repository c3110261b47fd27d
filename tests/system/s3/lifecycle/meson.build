test('s3_lifecycle', bash, args: files('expiry.sh'), suite: 'system', timeout: 300, env: system_env)
foreach name : ['failed_completion', 'kept_directories', 'locked_directories', 'pass_cost', 'slow_command']
  test('s3_lifecycle_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach

# For test suites that wait for lifecycle rules; see tests/README.md.
toystored_short_day = executable('toystored_short_day', 'short_day.c', objects: toystored_objects,
  build_by_default: false,
  include_directories: include, link_with: http_libs + node_libs, dependencies: http_deps + node_deps)
