foreach name : ['access_keys', 'lifecycle', 'names', 'payload', 'request', 'versions', 'xml']
  target = executable('fuzz_s3_' + name, 'fuzz_' + name + '.c',
    libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
    include_directories: [fuzz_include, include_directories('..')], link_with: [s3_text_lib, fs_lib],
    link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
  fuzz_programs += target
  test('fuzz s3_' + name, target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
endforeach
subdir('bucket')
subdir('object')
