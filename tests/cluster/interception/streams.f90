! Write numbers to a unit, read them back and print their sum. The last line is left for the run-time to flush at exit.
program streams
  implicit none
  integer :: i, number
  integer(8) :: total = 0

  open(10, file='fortran.txt', status='replace')
  do i = 1, 50000
    write(10, '(i0)') i
  end do
  rewind(10)
  do i = 1, 50000
    read(10, *) number
    total = total + number
  end do
  print '(i0)', total
  write(10, '(a)') 'end'
end program
