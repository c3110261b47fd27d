foreach name : ['access', 'against_mount', 'https', 'races']
  test('entry_points_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()})
endforeach

foreach name : ['deaf_reader', 'raw_client']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach

if plain # a sanitizer has its own malloc
  test('burst_memory', bash, args: [files('burst_memory.sh')], suite: 'system', timeout: 500, env: system_env)
endif

# The embedding API from outside, as a program that was given the library and its header.
example = executable('example', 'example.c', include_directories: include,
  link_with: toystore_so)
test('example', bash, suite: 'system', timeout: 60, args: [files('example.sh')],
     env: {'EXAMPLE': example.full_path()}, depends: example)
