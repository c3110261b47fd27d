foreach name : ['s3_cors', 's3_form', 's3_form_policy', 's3_policy', 's3_token']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    link_with: s3_text_lib, dependencies: fuzz_driver)}
endforeach
