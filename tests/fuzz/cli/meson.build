foreach name : ['parse_key_pair', 'parse_mountinfo', 'parse_path', 'parse_size', 'parse_when']
  target = executable('fuzz_' + name, 'fuzz_' + name + '.c', cli_parse_sources,
    libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
    include_directories: [fuzz_include, include_directories('..')], link_with: [rules_lib, base_lib],
    dependencies: jansson, link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
  fuzz_programs += target
  test('fuzz ' + name, target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
endforeach
