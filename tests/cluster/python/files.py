"""The fsspec file system and the streams below it, in the container tank/files. $MOUNT is an uncached mount of it."""
import array
import bz2
import concurrent.futures
import contextlib
import errno
import gzip
import io
import lzma
import multiprocessing
import os
import pathlib
import pickle
import random
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
import zipfile
from unittest import mock

import fsspec

MIB = 1 << 20


class Files(unittest.TestCase):
    def setUp(self):
        self.fs = fsspec.filesystem("daos")  # nothing has imported pydaos
        self.top = f"tank/files/{self.id()}"
        self.mounted = pathlib.Path(os.environ["MOUNT"], self.id())
        self.fs.mkdir(self.top)

    def test_pieces_of_all_sizes(self):
        data = random.Random(1).randbytes(26 * MIB + 5)
        with self.fs.open(f"{self.top}/f", "wb") as file:
            for end in (0, 3, 17 * MIB + 1, 17 * MIB + 2, len(data)):
                file.write(memoryview(data)[file.tell():end])
            self.assertEqual(file.write(array.array("I", [0x01010101])), 4)
        data += b"\1" * 4
        self.assertTrue((self.mounted / "f").read_bytes() == data)
        self.assertTrue(self.fs.cat(f"{self.top}/f") == data)
        self.assertEqual(self.fs.cat_file(f"{self.top}/f", MIB - 2, MIB + 7), data[MIB - 2:MIB + 7])
        with self.fs.open(f"{self.top}/f") as file:
            file.seek(-6, os.SEEK_END)
            self.assertEqual((file.read(100), file.read(1)), (data[-6:], b""))

    def test_files_that_are_never_closed(self):
        program = """if True:
            import gc, sys, fsspec
            fs, top = fsspec.filesystem("daos"), sys.argv[1]
            def written(name, mode, **options):
                file = fs.open(f"{top}/{name}", mode, **options)
                file.write(b"line" if "b" in mode else "line")
                return file
            def each(when):
                return [written(f"{when}.{m}", m) for m in ("w", "wb", "a", "x")] + [written(f"{when}.xz", "wb", compression="xz")]
            gc.disable()
            each("dropped")
            assert fs.cat(f"{top}/dropped.w") == b"line"
            cycle = each("cycle")
            cycle.append(cycle)
            del cycle
            gc.collect()
            assert fs.cat(f"{top}/cycle.w") == b"line"
            kept = each("kept")"""
        ended = subprocess.run([sys.executable, "-c", program, self.top], stderr=subprocess.PIPE, text=True)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))
        saved = {file.name: (lzma.decompress if file.suffix == ".xz" else bytes)(file.read_bytes()) for file in self.mounted.iterdir()}
        self.assertEqual(saved, {f"{when}.{how}": b"line" for when in ("dropped", "cycle", "kept") for how in ("w", "wb", "a", "x", "xz")})

    def test_open_files_of_a_program_whose_variables_outlive_it(self):
        program = """if True:
            import sys, threading, typing, zipfile, fsspec
            fs, top = fsspec.filesystem("daos"), sys.argv[1]
            class Row:
                def method(self): pass
            text = fs.open(f"{top}/text", "w")
            text.write("line")
            archive = zipfile.ZipFile(fs.open(f"{top}/zip", "wb"), "w")
            archive.writestr("member", "line")
            begun = threading.Event()
            def unfinished():
                with fs.open(f"{top}/half", "wb") as file:
                    file.write(b"half")
                    begun.set()
                    threading.Event().wait()
            """
        for keeper in ("typing.List[Row]", "sys.excepthook = lambda *_: None",
                       "threading.Thread(target=unfinished, daemon=True).start(); begun.wait()"):
            with self.subTest(keeper):
                ended = subprocess.run([sys.executable, "-c", program + keeper, self.top], stderr=subprocess.PIPE, text=True)
                self.assertEqual(ended.returncode, 0)
                self.assertRegex(ended.stderr, "/half may not be saved" if "daemon" in keeper else "^$")
                self.assertEqual(self.fs.cat(f"{self.top}/text"), b"line")
                with self.fs.open(f"{self.top}/zip") as file:
                    self.assertEqual(zipfile.ZipFile(file).read("member"), b"line")
                self.assertFalse(self.fs.exists(f"{self.top}/half"))
                self.fs.rm([f"{self.top}/text", f"{self.top}/zip"])

    def test_open_files_outside_of_the_variables_of_a_script(self):
        start = """if True:
            import atexit, ctypes, logging, sys, types, typing, weakref, fsspec
            def opened(text=""):
                file = fsspec.filesystem("daos").open(sys.argv[1], "w")
                file.write(text)
                return file
            class Row:
                def method(self): pass
            class Report:
                def __del__(self): self.file.write(LINES[0])
            class Summary:
                def __del__(self): file.write("line\\n")
            typing.List[Row]
            """
        programs = {
            "logging": 'logging.basicConfig(stream=opened(), format="%(message)s"); logging.error("line")',
            "class": r'Row.file = opened("line\n")',
            "module": r'sys.modules["other"] = other = types.ModuleType("other"); other.file = opened("line\n"); Row.module = other',
            "exit_handler": r'atexit.register(lambda: globals().update(file=opened("line\n")))',
            "later_constant": r'report = Report(); report.file = opened(); LINES = ["line\n"]',
            "last_words": "file = opened(); summary = Summary()",
            "extension": r'holder = Row(); file = opened("line\n"); ctypes.pythonapi.Py_IncRef(ctypes.py_object(file));'
                         "watch = weakref.ref(holder, lambda _, drop=ctypes.pythonapi.Py_DecRef, at=ctypes.c_void_p(id(file)): drop(at));"
                         "sys.watch = watch",
        }
        for name, program in programs.items():
            with self.subTest(name):
                ended = subprocess.run([sys.executable, "-c", start + program, f"{self.top}/{name}"], stderr=subprocess.PIPE, text=True)
                self.assertEqual((ended.returncode, ended.stderr), (0, ""))
                self.assertEqual(self.fs.cat(f"{self.top}/{name}"), b"line\n")
        forks = """if True:
            import multiprocessing
            child = multiprocessing.get_context("fork").Process(target=lambda: globals().update(file=opened("line")))
            child.start(); child.join()"""
        ended = subprocess.run([sys.executable, "-c", start + "pass\n" + forks, f"{self.top}/forked"], stderr=subprocess.PIPE, text=True)
        self.assertIn("forked may not be saved", ended.stderr)

    def test_ranges(self):
        files = {f"{self.top}/d{size}/f": random.Random(size).randbytes(size) for size in (0, 1000, 100_000)}
        self.fs.pipe(files)
        limits = None, 0, 7, 999, 1000, 70_000, 1 << 70, -1, -500, -200_000
        asked = [(path, start, end) for path in files for start in limits for end in limits]
        expected = [files[path][start:end] for path, start, end in asked]
        self.assertTrue([self.fs.cat_file(*one) for one in asked] == expected)
        native = sys.modules["pydaos._native"]
        with mock.patch.object(native, "read", wraps=native.read) as read:
            self.assertTrue(self.fs.cat_ranges(*map(list, zip(*asked))) == expected)
            self.fs.cat_file(asked[-1][0], 10, 30)
        self.assertEqual([len(call.args[1]) for call in read.call_args_list], [20])
        self.assertEqual(self.fs.cat_ranges(list(files), 1, 3), [data[1:3] for data in files.values()])
        for name, error in ("no/f", FileNotFoundError), ("d0", IsADirectoryError), ("d0/f/g", NotADirectoryError):
            self.assertRaises(error, self.fs.cat_ranges, [*files, f"{self.top}/{name}"], 0, 1, on_error="raise")

    def test_deep_paths(self):
        path, trusting = f"{self.top}/a/b/c/f", fsspec.filesystem("daos", listings_expiry_time=3600)
        self.fs.pipe({path: b"old", f"{self.top}/new/c/f": b"new", f"{self.top}/new/c/g": b"g"})
        native = sys.modules["pydaos._native"]
        for fs, rounds in (self.fs, [4, 1]), (trusting, [1]):
            fs.cat_file(path)
            with mock.patch.object(native, "call_each", wraps=native.call_each) as lookups:
                self.assertEqual(fs.cat_file(path), b"old")
            self.assertEqual([len(call.args[0]) for call in lookups.call_args_list], rounds)
        os.rename(self.mounted / "a/b", self.mounted / "old")
        os.symlink("../new", self.mounted / "a/b")
        self.assertEqual((self.fs.cat_file(path), trusting.cat_file(f"{self.top}/a/b/c/g")), (b"new", b"g"))
        os.chmod(self.mounted / "a", 0o600)
        self.assertRaises(PermissionError, self.fs.cat_file, path)
        os.chmod(self.mounted / "a", 0o700)
        trusting.mv(f"{self.top}/a", f"{self.top}/gone")
        for fs in self.fs, trusting:
            self.assertRaises(FileNotFoundError, fs.cat_file, path)

    def test_deep_paths_of_other_calls(self):
        path, native = f"{self.top}/a/b/c/f", sys.modules["pydaos._native"]

        def write(mode):
            with self.fs.open(path, mode) as file:
                file.write(b"data")
        write("wb")
        for call in lambda: write("wb"), lambda: write("ab"), lambda: self.fs.info(path), lambda: self.fs.mv(path, path + "2"):
            self.fs.exists(path)
            with mock.patch.object(native, "call_each", wraps=native.call_each) as calls:
                with mock.patch.object(native, "lookup", wraps=native.lookup) as walks:
                    call()
            self.assertEqual((len(calls.call_args_list[0].args[0]), walks.call_count), (4, 0))
        os.rename(self.mounted / "a/b", self.mounted / "old")
        self.assertFalse(self.fs.exists(path + "2"))
        write("wb")
        self.assertEqual([os.listdir(self.mounted / name / "c") for name in ("a/b", "old")], [["f"], ["f2"]])
        os.chmod(self.mounted / "a", 0o600)
        self.assertRaises(PermissionError, self.fs.info, path)
        self.assertRaises(PermissionError, write, "wb")
        os.chmod(self.mounted / "a", 0o700)

    def test_holes_and_empty_files(self):
        with open(self.mounted / "sparse", "wb") as file:
            file.write(b"a")
            file.truncate(3 * MIB)
        self.assertTrue(self.fs.cat(f"{self.top}/sparse") == b"a" + bytes(3 * MIB - 1))
        self.fs.touch(f"{self.top}/empty")
        self.assertEqual(self.fs.cat(f"{self.top}/empty"), b"")

    def test_text_and_modes(self):
        url = f"daos://{self.top}/new dir/größe #1.txt"
        for mode, text in (("w", "old\n"), ("w", "één\n"), ("a", "two\n")):
            with fsspec.open(url, mode, encoding="utf-8") as file:
                file.write(text)
        with fsspec.open(url, "r", encoding="utf-8") as file:
            self.assertEqual(list(file), ["één\n", "two\n"])
        self.assertRaises(FileExistsError, self.fs.open, url, "xb")
        self.assertRaisesRegex(ValueError, "mode", self.fs.open, url, "qb")

    def test_permissions_are_kept(self):
        self.fs.pipe(f"{self.top}/f", b"old")
        (self.mounted / "f").chmod(0o600)
        self.fs.pipe(f"{self.top}/f", b"new")
        self.assertEqual(self.fs.info(f"{self.top}/f")["mode"], 0o100600)

    def test_lists_of_files(self):
        sizes = 0, 1, 32768, 32769, 131072, 200_000, 300_000, MIB, MIB + 1
        (self.mounted / "target").touch()
        (self.mounted / "link").symlink_to("target")
        for turn in range(len(sizes)):  # each size replaces another
            files = {f"{self.top}/{name}": random.Random(turn).randbytes(size)
                     for name, size in zip(("link", *(f"{i % 3}/d/{i}" for i in range(8))), sizes[turn:] + sizes[:turn])}
            self.fs.pipe(files)
            self.assertTrue(self.fs.cat(list(files)) == files)
            self.assertTrue(all((self.mounted / url[len(self.top) + 1:]).read_bytes() == data for url, data in files.items()))
        self.assertTrue((self.mounted / "link").is_symlink())
        others = [f"{self.top}/{name}" for name in ("0", "missing", "target/f")]
        self.assertEqual([type(error) for error in self.fs.cat(others, on_error="return").values()],
                         [IsADirectoryError, FileNotFoundError, NotADirectoryError])
        self.assertRaises(IsADirectoryError, self.fs.pipe, others[0], b"")
        self.assertRaises(FileExistsError, self.fs.pipe_file, f"{self.top}/target", b"", mode="create")
        self.fs.rm([*files, f"{self.top}/0/d"])
        self.assertEqual(sorted(path.name for path in self.mounted.rglob("*")), ["0", "1", "2", "d", "d", "target"])
        self.assertRaises(FileNotFoundError, self.fs.rm, others[1])

    def test_stored_file_changes_like_any_other(self):
        url, path = f"{self.top}/f", self.mounted / "f"
        subprocess.run(["setfacl", "-m", "d:u:4242:r", self.mounted], check=True)
        self.fs.pipe(url, bytes(100_000))
        self.assertIn("user:4242:r", subprocess.check_output(["getfacl", "-pn", path], text=True))
        before_ns = path.stat().st_mtime_ns
        with path.open("r+b") as file:
            file.seek(200_000)
            file.write(b"beyond a hole")
        self.assertGreater(path.stat().st_mtime_ns, before_ns)
        self.assertTrue(self.fs.cat(url) == bytes(200_000) + b"beyond a hole")
        with path.open("rb") as reader:
            self.fs.pipe(url, b"\1" * 50_000)
            self.assertTrue(reader.read() == bytes(200_000) + b"beyond a hole")
        path.chmod(0o400)
        self.assertRaises(PermissionError, self.fs.pipe, url, b"refused")

    def test_whole_or_not_at_all(self):
        path = f"{self.top}/f"
        self.fs.pipe(path, b"old")
        with self.assertRaises(ZeroDivisionError), self.fs.open(path, "wb") as file:
            file.write(bytes(9 * MIB))
            self.assertEqual(self.fs.cat(path), b"old")
            1 / 0
        file = self.fs.open(path, "wb")
        with mock.patch("pydaos._native.write", side_effect=OSError(errno.ENOSPC, "")):
            self.assertRaisesRegex(OSError, f"No space.*daos://{path}", file.write, bytes(9 * MIB))
        self.assertRaisesRegex(OSError, "No space", file.close)
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"old"))
        with self.fs.transaction:
            self.fs.pipe(path, b"new")
            self.assertEqual(self.fs.cat(path), b"old")
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"new"))

    def test_exception_behind_wrappers(self):
        url = f"daos://{self.top}/f"
        self.fs.pipe(url, b"old")
        for number, opener in enumerate((lambda: fsspec.open(url, "wb"), lambda: fsspec.open(url, "w"), lambda: self.fs.open(url, "w"),
                                         lambda: fsspec.open(url, "wt", compression="gzip"),
                                         lambda: self.fs.open(url, "wb", compression="gzip"))):
            with self.subTest(number):
                with self.assertRaises(ZeroDivisionError), opener() as file:
                    file.write("half" if hasattr(file, "encoding") else b"half")
                    1 / 0
                del file
                self.assertEqual((os.listdir(self.mounted), self.fs.cat(url)), (["f"], b"old"))
        file = self.fs.open(url, "w")
        try:
            1 / 0
        except ZeroDivisionError:  # a handler may complete a file, or write a new one
            file.write("completed")
            file.close()
            with fsspec.open(url, "a") as file:
                file.write(" twice")
        self.assertEqual(self.fs.cat(url), b"completed twice")

    def test_append_keeps_what_was_written(self):
        for number, opener in enumerate((self.fs.open, fsspec.open) * 2):
            url, log = f"daos://{self.top}/{number}", self.mounted / str(number)
            with self.assertRaises(ZeroDivisionError), opener(url, "ab" if number < 2 else "a") as file:
                for text in "one ", "two " * 20000, "three ":
                    file.write(text.encode() if number < 2 else text)
                    file.flush()
                    with log.open("a") as other:
                        other.write("| ")
                file.write(b"half" if number < 2 else "half")
                1 / 0
            self.assertTrue(log.read_text() == f"one | {'two ' * 20000}| three | half")
        self.assertEqual(len(os.listdir(self.mounted)), 4)

    def test_append_behind_a_buffered_writer(self):
        with self.assertRaises(ZeroDivisionError), io.BufferedWriter(self.fs.open(f"{self.top}/f", "ab")) as file:
            file.write(b"flushed")
            file.flush()
            1 / 0
        self.assertEqual(self.fs.cat(f"{self.top}/f"), b"flushed")

    def test_append_goes_on_after_ctrl_c(self):
        def interrupt(step):
            def interrupted():
                delattr(file, step)
                signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
                return getattr(file, step)()
            setattr(file, step, interrupted)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        file, written = self.fs.open(f"{self.top}/f", "ab"), b""
        for step, call in ("_store_whole", file.flush), ("_look", file.flush), ("_target", file.close):
            written += step.encode()
            file.write(step.encode())
            interrupt(step)
            self.assertRaises(KeyboardInterrupt, call)
            self.assertEqual(self.fs.cat(f"{self.top}/f"), written)
        self.assertRaises(ValueError, file.write, b"closed")

    def test_append_when_a_thread_cannot_start(self):
        with self.fs.open(f"{self.top}/f", "ab") as file, mock.patch("_thread.start_new_thread", side_effect=[RuntimeError]):
            file.write(b"line")
            file.flush()
            self.assertEqual((self.mounted / "f").read_bytes(), b"line")

    def test_append_flushed_in_other_ways(self):
        url = f"daos://{self.top}/f"
        with self.assertRaises(ZeroDivisionError), self.fs.open(url, "a") as file, contextlib.ExitStack() as stack:
            stack.callback(lambda: print("failed", file=file, flush=True))
            1 / 0
        with self.fs.open(url, "a+b") as file:
            for size in 4, 2:
                file.write(b"more")
                file.flush()
                file.truncate(size)
                file.flush()
                file.seek(0)
                self.assertEqual((file.read(), self.fs.cat(url)), (b"failed"[:size],) * 2)
        with self.assertRaises(ZeroDivisionError), self.fs.transaction, self.fs.open(url, "a") as file:
            print("undone", file=file, flush=True)
            1 / 0
        self.assertEqual(self.fs.cat(url), b"fa")
        with self.assertRaises(ZeroDivisionError), fsspec.open(f"{url}.gz", "at", compression="gzip") as file:
            print("outer", file=file, flush=True)
            with fsspec.open(f"{url}.gz", "at", compression="gzip") as other:
                print("inner", file=other)
            1 / 0
        self.assertEqual(gzip.decompress(self.fs.cat(f"{url}.gz")), b"inner\nouter\n")

    def test_append_in_threads_and_signal_handlers(self):
        def log(number):
            file.write(b"%d\n" % number)
            file.flush()

        def interrupted():
            del file._look
            log(40)
            file._look()

        with self.fs.open(f"{self.top}/f", "ab") as file, concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(log, range(40)))
            file._look = interrupted
            log(41)
            self.assertEqual(sorted(map(int, self.fs.cat(f"{self.top}/f").split())), list(range(42)))

    def test_append_flushed_while_the_program_closes(self):
        class Log:
            def close(self):
                print("last", file=file, flush=True)

        with self.assertRaises(ZeroDivisionError), self.fs.open(f"{self.top}/f", "a") as file, contextlib.closing(Log()):
            1 / 0
        with self.assertRaises(ZeroDivisionError), self.fs.open(f"{self.top}/f", "a") as file, contextlib.ExitStack() as stack:
            stack.callback(file.flush)
            file.write("words")
            1 / 0
        self.assertEqual(self.fs.cat(f"{self.top}/f"), b"last\nwords")

    def test_append_beside_renames(self):
        with self.fs.open(f"{self.top}/a/log", "a") as file:
            for old, new in ("a", "b"), ("b", "c"), ("c/log", "c/old"):
                self.fs.mv(f"{self.top}/{old}", f"{self.top}/{new}")
                print(old, file=file, flush=True)
        self.assertEqual({path.name: path.read_text() for path in self.mounted.glob("c/*")}, {"old": "a\nb\n", "log": "c/log\n"})
        with self.assertRaises(OSError), self.fs.open(f"{self.top}/c/log", "ab") as file:
            self.fs.rm(f"{self.top}/c", recursive=True)
            file.write(b"nowhere")

    def test_rotated_log_stays_private(self):
        log = self.mounted / "log"
        for old in b"", b"old":
            log.write_bytes(old)
            log.chmod(0o600)
            with self.fs.open(f"{self.top}/log", "ab") as file:
                for data in b"short", bytes(2 * MIB):
                    log.unlink()
                    file.write(data)
                    file.flush()
                    self.assertEqual((log.stat().st_mode, log.stat().st_size), (0o100600, len(data)))

    def test_append_only_whole_compressed_streams(self):
        url, member = f"daos://{self.top}/f", gzip.compress(os.urandom(40000))
        with self.assertWarnsRegex(RuntimeWarning, "dropped"), self.assertRaises(ZeroDivisionError), self.fs.open(url, "ab") as file:
            for data in member * 2, member[:-9]:
                file.write(data)
                file.flush()
                self.assertTrue(self.fs.cat(url) == member * 2)
            1 / 0
        self.assertTrue(self.fs.cat(url) == member * 2)

    def test_append_with_bz2_and_xz(self):
        lines = [f"{7 ** number}\n" for number in range(8)]
        for kind, module in ("bz2", bz2), ("xz", lzma):
            url = f"daos://{self.top}/{kind}"
            with self.assertWarnsRegex(RuntimeWarning, "dropped"), self.assertRaises(ZeroDivisionError), self.fs.open(url, "ab") as file:
                file.write(module.compress(b"half")[:-1])
                file.flush()
                1 / 0
            for line in lines:
                with self.assertRaises(ZeroDivisionError), fsspec.open(url, "at", compression=kind) as file:
                    print(line, end="", file=file, flush=True)
                    1 / 0
            self.assertEqual(module.decompress(self.fs.cat(url)).decode(), "".join(lines))

    def test_append_in_forked_children(self):
        def in_child(*steps):
            child = multiprocessing.get_context("fork").Process(target=lambda: [step() for step in steps])
            child.start()
            child.join()
            self.assertEqual(child.exitcode, 0)

        with self.fs.open(f"{self.top}/f", "a+b") as file:
            in_child(lambda: file.write(b"closed "), file.close)
            in_child(lambda: file.write(b"flushed "), file.flush)
            file.write(b"parent")
            file.seek(0)
            in_child(lambda: self.assertRaisesRegex(OSError, "before the fork", file.write, b"refused"))
        self.assertEqual(self.fs.cat(f"{self.top}/f"), b"closed flushed parent")

    def test_copy_takes_the_state_of_a_backup(self):
        self.fs.pipe({f"{self.top}/d/{name}": b"x" for name in ("own", ".daos-backup/f", ".daos-copy.0123456789abcdef")})
        self.fs.copy(f"{self.top}/d", f"{self.top}/copied", recursive=True)
        self.fs.get(f"{self.top}/d", str(self.mounted / "got"), recursive=True)
        for top in self.mounted / "copied", self.mounted / "got":
            self.assertEqual(sorted(path.name for path in top.rglob("*")), [".daos-backup", "f", "own"])
        self.assertEqual(self.fs.find(f"{self.top}/d"), [f"{self.top}/d/own"])

    def test_move_with_leftovers(self):
        subprocess.run(["daos", "container", "create", "--type=POSIX", "tank", "moved"], check=True, stdout=subprocess.DEVNULL)
        self.addCleanup(subprocess.run, ["daos", "container", "destroy", "--force", "tank", "moved"], check=True)
        self.fs.pipe({f"{self.top}/d/{name}": b"x" for name in ("own", ".daos-copy.0123456789abcdef")})
        self.fs.mv(f"{self.top}/d", "tank/moved/d", recursive=True)
        self.assertEqual((os.listdir(self.mounted), self.fs.cat("tank/moved/d/own")), ([], b"x"))

    def test_container_that_has_gone(self):
        def daos(*words):
            subprocess.run(["daos", "container", *words], check=True, stdout=subprocess.DEVNULL)

        def reads_fail(fs, top):
            store = fs.get_mapper(top)
            for read in lambda: store.get("0"), lambda: store.getitems(["0"]), lambda: fs.open(f"{top}/0"):
                with self.assertRaises(OSError) as caught:
                    read()
                self.assertNotIsInstance(caught.exception, FileNotFoundError)
            is_cache = hasattr(fs, "fs")  # its isfile() may be unable to raise, and must then lead Zarr on to the read
            for read in lambda: store["0"], lambda: "0" in store and is_cache and store["0"]:
                self.assertRaisesRegex(RuntimeError, "cannot access a chunk", as_zarr2, read)

        module = {"__name__": "zarr.core"}
        exec("def _chunk_getitems(read): return read()", module)
        as_zarr2 = module["_chunk_getitems"]
        self.assertEqual(as_zarr2(lambda: self.fs.get_mapper(self.top).getitems(["0"], on_error="omit")), {})
        self.assertRaises(RuntimeError, as_zarr2, lambda: self.fs.get_mapper("tank/before/a").getitems(["0"], on_error="omit"))
        daos("create", "--type=POSIX", "tank", "before")
        old = fsspec.filesystem("daos", skip_instance_cache=True)
        old.pipe("tank/before/a/0", b"chunk")
        self.assertEqual(old.cat("tank/before/a/0"), b"chunk")
        daos("set-prop", "tank", "before", "label:after")
        for top in "tank/before/a", "tank/after@none/a", "nopool/after/a":
            reads_fail(self.fs, top)
            self.assertFalse(self.fs.exists(f"{top}/0"))
            self.assertRaises(FileNotFoundError, self.fs.ls, top)
        for cache in "filecache", "simplecache", "blockcache":
            reads_fail(fsspec.filesystem(cache, fs=self.fs), "tank/before/a")
        daos("destroy", "--force", "tank", "after")
        reads_fail(old, "tank/before/a")

    def test_exclusive(self):
        first, second = (self.fs.open(f"{self.top}/f", "xb") for _ in range(2))
        first.write(b"first")
        second.write(b"second")
        first.close()
        self.assertRaises(FileExistsError, second.close)
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(f"{self.top}/f")), (["f"], b"first"))

    def test_seeking_writer(self):
        rng = random.Random(2)
        self.assertRaises(FileNotFoundError, self.fs.open, f"{self.top}/f", "r+b")
        with tempfile.TemporaryFile(buffering=0) as local:
            for mode in "wb", "r+b":
                local.seek(0)
                with self.fs.open(f"{self.top}/f", mode) as file:
                    for _ in range(60):
                        size = rng.choice((0, 7, 40000, 9 * MIB if rng.random() < 0.2 else 100))
                        call, *args = rng.choice((("write", rng.randbytes(size)), ("write", b"x"), ("read", size), ("seek", size),
                                                  ("seek", size, os.SEEK_END), ("truncate", size), ("tell",)))
                        self.assertTrue(getattr(file, call)(*args) == getattr(local, call)(*args), call)
                local.seek(0)
                self.assertTrue(self.fs.cat(f"{self.top}/f") == local.read())

    def test_pickled_files(self):
        path = f"{self.top}/f"
        self.fs.pipe(path, b"0123456789")
        for options in {}, {"cache_type": "readahead"}:
            with self.fs.open(path, **options) as file:
                file.read(4)
                pickled = pickle.dumps(file)
            self.assertEqual(pickle.loads(pickled).read(), b"456789")
        self.fs.pipe(path, b"9876543210")
        self.assertRaisesRegex(OSError, "Stale", pickle.loads, pickled)
        with self.fs.open(path, "wb") as file:
            self.assertRaises(TypeError, pickle.dumps, file)

    def test_caches(self):
        data = random.Random(3).randbytes(6 * MIB)
        self.fs.pipe(f"{self.top}/f", data)
        for cache in "blockcache", "filecache", "simplecache":
            with self.subTest(cache), tempfile.TemporaryDirectory() as storage:
                for start in 5 * MIB - 3, 0:
                    with fsspec.open(f"{cache}::daos://{self.top}/f", **{cache: {"cache_storage": storage}}) as file:
                        file.seek(start)
                        self.assertEqual(file.read(1000), data[start:start + 1000])

    def test_pools_and_containers(self):
        self.fs.pipe(f"{self.top}/f", b"x")
        self.assertEqual(self.fs.ls("", detail=False), ["tank"])
        self.assertEqual(self.fs.ls("daos://tank/", detail=False), ["tank/dicts", "tank/files", "tank/home"])
        self.assertEqual((self.fs.isdir("tank"), self.fs.exists("nopool")), (True, False))
        self.assertEqual(self.fs.glob(f"tank/*/{self.id()}/f"), [f"{self.top}/f"])

    def test_error_is_not_absence(self):
        self.fs.pipe(f"{self.top}/d/f", b"x")
        os.symlink("/etc/passwd", self.mounted / "outside")
        self.assertFalse(self.fs.exists(f"{self.top}/outside"))
        self.assertRaisesRegex(OSError, "type=POSIX", self.fs.exists, "tank/dicts/f")
        with mock.patch("pydaos._native.list_dir", side_effect=[OSError(errno.EIO, ""), []]):
            self.assertRaisesRegex(OSError, "Input/output", self.fs.find, self.top)
        without_agent = subprocess.run([sys.executable, "-c", "import fsspec; fsspec.filesystem('daos').exists('tank/files')"],
                                       env=os.environ | {"DAOS_AGENT_DRPC_DIR": str(self.mounted)}, capture_output=True, text=True)
        self.assertIn("check that daos_agent", without_agent.stderr)
        for name in "D_INTERFACE", "D_PROVIDER":
            without_network = subprocess.run(without_agent.args, env=os.environ | {name: "ofi+none"}, capture_output=True, text=True)
            self.assertRegex(without_network.stderr, "(?s)cannot open the network.*OSError")

    def test_replaced_while_read(self):
        self.fs.pipe(f"{self.top}/f", b"old")
        with self.fs.open(f"{self.top}/f") as file:
            os.truncate(self.mounted / "f", 1)
            self.assertRaisesRegex(OSError, "Stale", file.read)

    def test_child_leaves_the_file_alone(self):
        with self.fs.open(f"{self.top}/f", "wb") as file:
            file.write(b"parent")
            pid = os.fork()
            if pid == 0:
                file.__del__()
                self.fs.close()
                os._exit(0)
            os.waitpid(pid, 0)
            self.assertFalse(self.fs.exists(f"{self.top}/f"))
        self.assertEqual(pickle.loads(pickle.dumps(self.fs)).cat(f"{self.top}/f"), b"parent")

    def test_names(self):
        fs, top = self.fs, self.top
        fs.pipe({f"{top}/a/b/x.txt": b"x", f"{top}/a/y.txt": b"yy", f"{top}/keep/z": b"z"})
        os.symlink("../keep", self.mounted / "a/link")
        self.assertEqual([(e["name"], e["type"]) for e in fs.ls(f"{top}/a")],
                         [(f"{top}/a/b", "directory"), (f"{top}/a/link", "directory"), (f"{top}/a/y.txt", "file")])
        self.assertEqual((fs.size(f"{top}/a/y.txt"), fs.glob(f"{top}/a/*.txt")), (2, [f"{top}/a/y.txt"]))
        self.assertAlmostEqual(fs.modified(f"{top}/a/y.txt").timestamp(), (self.mounted / "a/y.txt").stat().st_mtime, 3)
        self.assertAlmostEqual(fs.created(f"{top}/a/y.txt").timestamp(), (self.mounted / "a/y.txt").stat().st_ctime, 3)
        fs.mv(f"{top}/a", f"{top}/c", recursive=True)
        fs.copy(f"{top}/c/y.txt", f"{top}/y.txt")
        self.assertRaises(OSError, fs.rm, f"{top}/c")
        fs.rm(f"{top}/c", recursive=True)
        self.assertEqual(fs.find(top), [f"{top}/keep/z", f"{top}/y.txt"])
        fs.rm(f"{top}/*.txt")
        self.assertEqual(os.listdir(self.mounted), ["keep"])

    def contents(self, top):
        return {name[len(top) + 1:]: self.fs.cat_file(name).decode() for name in self.fs.find(top)}

    def test_moves_lose_nothing(self):
        start = {name: name for name in ("a", "[a]", "d/b", "d/e/b")}
        for number, (source, target, recursive, moved) in enumerate((
                ("d/b*", "d/", False, {}), (["a", "d/b"], "d", False, {"a": "d/a"}), ("d/*", "n", False, {"d/b": "n/b"}),
                ("d/*", "n", True, {"d/b": "n/b", "d/e/b": "n/e/b"}), ("d/**", "d/e", False, ValueError),
                ("a*", "a2/", False, {"a": "a2/a"}), ("a", "n/", False, {"a": "n/a"}), (["[a]"], ["n"], False, {"[a]": "n"}),
                (["d/b", "d/e/b"], "n", False, ValueError))):
            top = f"{self.top}/{number}"
            self.fs.pipe({f"{top}/{name}": name.encode() for name in start})
            paths = [f"{top}/{p}" if isinstance(p, str) else [f"{top}/{each}" for each in p] for p in (source, target)]
            with self.subTest(source):
                if moved is ValueError:
                    self.assertRaises(ValueError, self.fs.mv, *paths)
                    moved = {}
                else:
                    self.fs.mv(*paths, recursive=recursive)
                self.assertEqual(self.contents(top), {moved.get(name, name): name for name in start})

    def test_moves_between_containers(self):
        subprocess.run(["daos", "container", "create", "--type=POSIX", "tank", "other"], check=True, capture_output=True)
        self.addCleanup(subprocess.run, ["daos", "container", "destroy", "--force", "tank", "other"], check=True, capture_output=True)
        self.addCleanup(self.fs.close)
        self.fs.pipe({f"{self.top}/{name}": name.encode() for name in ("a", "[a]", "d/[x]/f", "keep/k")})
        os.symlink("../keep", self.mounted / "d/link")
        by_uuid = "/".join(self.fs._locate(self.top)[0].uuids)
        self.fs.mv(f"{self.top}/a", f"{by_uuid}/{self.id()}/a")
        self.fs.mv(f"{self.top}/[a]", "tank/other/n")
        self.assertRaises(IsADirectoryError, self.fs.mv, f"{self.top}/d", "tank/other/d")
        self.fs.mv(f"{self.top}/d", "tank/other/d", recursive=True)
        self.assertEqual(self.contents(self.top), {"a": "a", "keep/k": "keep/k"})
        self.assertEqual(self.contents("tank/other"), {"n": "[a]", "d/[x]/f": "d/[x]/f", "d/link/k": "keep/k"})

    def test_appenders_lose_nothing(self):
        path = f"{self.top}/f"

        def append(number):
            with self.fs.open(path, "a") as file:
                file.write(f"{number:04000}\n")
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            list(threads.map(append, range(20)))
        old = self.fs.cat(path)
        self.assertEqual(sorted(map(int, old.split())), list(range(20)))
        data = random.Random(4).randbytes(2 * MIB + 1)
        with self.fs.open(path, "a+b") as file:
            file.write(data)
            file.seek(0)
            self.assertTrue(file.read() == old + data)
        self.assertTrue(self.fs.cat(path) == old + data)
        with self.fs.open(path, "ab") as file:
            file.truncate(2)
            file.write(b"x")
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"00x"))

    def test_changed_under_an_update(self):
        path = f"{self.top}/f"
        self.fs.pipe(path, b"old")
        file = self.fs.open(path, "r+b")
        file.write(b"O")
        self.fs.pipe(path, b"new")
        self.assertRaisesRegex(OSError, "Stale", file.close)
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"new"))

    def test_no_update_is_lost(self):
        def add(mode):
            while True:
                try:
                    with self.fs.open(path, mode) as file:
                        file.seek(0, os.SEEK_END)
                        file.write(b"+")
                    return
                except OSError as error:
                    self.assertEqual((mode, error.errno), ("r+b", errno.ESTALE))
        for size in 0, 70000:  # in the entry, and in an array
            path = f"{self.top}/f{size}"
            self.fs.pipe(path, b"-" * size)
            with concurrent.futures.ThreadPoolExecutor(4) as threads:
                list(threads.map(add, ["r+b"] * 40))
                self.assertEqual(self.fs.size(path), size + 40)
                list(threads.map(add, ["r+b", "ab"] * 20))
            self.assertEqual(self.fs.size(path), size + 80)

    def test_writers_follow_links(self):
        self.fs.mkdir(f"{self.top}/d")
        for name, target in ("d/link", "../next"), ("next", "f"), ("loop", "loop"), ("outside", "/f"):
            os.symlink(target, self.mounted / name)
        for mode in "wb", "wb", "ab":
            with self.fs.open(f"{self.top}/d/link", mode) as file:
                file.write(b"x")
        self.assertEqual(((self.mounted / "f").read_bytes(), os.readlink(self.mounted / "d/link")), (b"xx", "../next"))
        self.assertRaisesRegex(OSError, "levels", self.fs.pipe, f"{self.top}/loop", b"")
        self.assertRaisesRegex(OSError, "Invalid", self.fs.pipe, f"{self.top}/outside", b"")

    def test_unfinished_files_are_not_listed(self):
        with self.fs.open(f"{self.top}/f", "wb") as file:
            file.write(bytes(9 * MIB))
            self.assertEqual((len(os.listdir(self.mounted)), self.fs.glob(f"{self.top}/*")), (1, []))

    def test_ends_that_are_no_errors(self):
        def sink(mode, data):
            with fsspec.open(f"daos://{self.top}/{mode}", mode) as file:
                file.write(data)
                yield
        for mode, data in ("w", "row"), ("wb", b"row"):
            rows = sink(mode, data)
            next(rows)
            rows.close()
            with self.assertWarnsRegex(RuntimeWarning, "not saved"), self.assertRaises(SystemExit):
                with self.fs.open(f"{self.top}/{mode}", mode):
                    sys.exit(0)
        self.assertEqual(self.contents(self.top), {"w": "row", "wb": "row"})

    def test_mapper(self):
        store = fsspec.get_mapper(f"daos://{self.top}/store")
        store.update({"array/0.0": b"a", ".attributes": b"{}", "gone": b"x"})
        del store["gone"]
        self.assertEqual(dict(store), {"array/0.0": b"a", ".attributes": b"{}"})

    def test_errors(self):
        self.fs.pipe(f"{self.top}/f", b"x")
        for error, path, mode in ((FileNotFoundError, f"{self.top}/none", "rb"), (IsADirectoryError, self.top, "rb"),
                                  (IsADirectoryError, self.top, "wb"), (NotADirectoryError, f"{self.top}/f/g", "rb"),
                                  (OSError, f"{self.top}/{'n' * 256}", "wb"), (FileNotFoundError, "tank/nocont", "rb"),
                                  (FileNotFoundError, "nopool/files", "rb"), (OSError, "tank/dicts", "rb")):
            with self.subTest(path), self.assertRaises(error) as caught:
                self.fs.open(path, mode)
            self.assertEqual(caught.exception.filename, f"daos://{path}")
        self.assertRaises(PermissionError, self.fs.ls, "tank/home")  # root's
        self.assertRaisesRegex(OSError, "POOL/CONTAINER", self.fs.open, "tank")
        self.assertRaises(NotADirectoryError, self.fs.rmdir, f"{self.top}/f")
        self.assertRaises(OSError, self.fs.rm, "tank/files", recursive=True)
        self.assertRaises(ValueError, self.fs.open, f"{self.top}/a\0b")
        self.assertEqual(os.listdir(self.mounted), ["f"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
