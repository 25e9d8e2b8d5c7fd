# A shared library that takes the place of the kernel's vDSO. It reads the clock from the page after it, without a stop.
# The loaders of glibc, musl and Go need the hash table and the versions. Sources: vdso(7), elf(5).

.pushsection .rodata.assay_vdso, "a"
.balign 16
.globl ASSAY_VDSO
ASSAY_VDSO:
.Lstart:
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0
    .short 3, 62                            # ET_DYN, EM_X86_64
    .long 1
    .quad 0, .Lsegments - .Lstart, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0
.Lsegments:
    .long 1, 5                              # PT_LOAD, readable and executable
    .quad 0, 0, 0, {page}, {page}, {page}
    .long 2, 4                              # PT_DYNAMIC, readable
    .quad .Ldynamic - .Lstart, .Ldynamic - .Lstart, .Ldynamic - .Lstart, .Lsymbols - .Ldynamic, .Lsymbols - .Ldynamic, 8
.Ldynamic:
    .quad 4, .Lhash - .Lstart               # DT_HASH
    .quad 5, .Lstrings - .Lstart            # DT_STRTAB
    .quad 6, .Lsymbols - .Lstart            # DT_SYMTAB
    .quad 10, .Lread - .Lstrings            # DT_STRSZ
    .quad 11, 24                            # DT_SYMENT
    .quad 14, .Lsoname - .Lstrings          # DT_SONAME
    .quad 0x6ffffff0, .Lversym - .Lstart    # DT_VERSYM
    .quad 0x6ffffffc, .Lverdef - .Lstart    # DT_VERDEF
    .quad 0x6ffffffd, 2                     # DT_VERDEFNUM
    .quad 0, 0
.Lsymbols:
    .quad 0, 0, 0
.irp function, clock_gettime, gettimeofday, time
    .long .Lname_\function - .Lstrings
    .short 0x12, 1                          # a global function that is defined here
    .quad .L\function - .Lstart, 0
.endr
.Lhash:
    .long 1, 4, 1, 0, 2, 3, 0               # one bucket, whose chain has all symbols
.Lversym:
    .short 0, 2, 2, 2
.Lverdef:
    .short 1, 1, 1, 1
    .long 0x0deebfa1, 20, 28, .Lsoname - .Lstrings, 0
    .short 1, 0, 2, 1
    .long 0x03ae75f6, 20, 0, .Lversion - .Lstrings, 0
.Lstrings: .byte 0
.Lsoname: .asciz "linux-vdso.so.1"
.Lversion: .asciz "LINUX_2.6"
.Lname_clock_gettime: .asciz "__vdso_clock_gettime"
.Lname_gettimeofday: .asciz "__vdso_gettimeofday"
.Lname_time: .asciz "__vdso_time"

# Reads the clock r8d into rax (s) and rdx (ns). If no free read is left, it makes the system call eax instead, and returns
# from its caller.
.Lread:
    lea r9, [rip + .Lshared]
    dec qword ptr [r9 + {free_reads}]
    jns .Lfree
    pop rcx
    syscall
    ret
.Lfree:
    add qword ptr [r9 + {now}], {read_ns}
    cmp r8d, 31
    ja .Lmonotonic
    mov ecx, {times_of_day}
    bt ecx, r8d
    jnc .Lmonotonic
    mov rax, [r9 + {time_of_day}]
    mov byte ptr [r9 + {has_read_time_of_day}], 1
    jmp .Lsplit
.Lmonotonic:
    mov rax, [r9 + {uptime}]
    mov byte ptr [r9 + {has_read_monotonic}], 1
.Lsplit:
    add rax, [r9 + {now}]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret

.Lclock_gettime:
    mov eax, 228
    mov r8d, edi
    call .Lread
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret

.Lgettimeofday:
    mov eax, 96
    xor r8d, r8d
    call .Lread
    test rdi, rdi
    jz .Lzone
    mov [rdi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov [rdi + 8], rax
.Lzone:
    xor eax, eax
    mov rdi, rsi
    jmp .Lstore

.Ltime:
    mov eax, 201
    xor r8d, r8d
    call .Lread
.Lstore:
    test rdi, rdi
    jz .Ldone
    mov [rdi], rax
.Ldone:
    ret

.org .Lstart + {page}
.Lshared:
.popsection
