"""Uses raft over HTTP, with only the standard library. See docs/guides/any-language.md.

Usage: RAFT_TOKEN=... SSL_CERT_FILE=ca.crt python3 client.py URL PREFIX NAME
"""
import http.client, itertools, json, os, secrets, ssl, sys, threading, time, traceback
from urllib.error import HTTPError, URLError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

TTL_MS = 10_000
TIMEOUT_SECONDS = 1.5  # If a node hangs, several attempts must fit in what remains of the TTL.
RETRY_SECONDS = 120
NETWORK_ERRORS = (OSError, http.client.HTTPException)


class Refused(Exception):
    """An error that sending the same request again does not fix."""

    def __init__(self, error):
        super().__init__(error)
        self.code = error["code"]


class Raft:
    """Sends one command at a time, so each thread needs its own."""

    def __init__(self, url, token):
        self.url, self.session = url.rstrip("/"), None
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.tls = ssl.create_default_context()
        self.tls.verify_flags |= 0x80000  # Trusts an intermediate CA. Python 3.10 names it VERIFY_X509_PARTIAL_CHAIN.

    def open(self, path, body=None, headers={}, timeout=10):
        data = body and json.dumps(body, ensure_ascii=False).encode(errors="backslashreplace")
        request = Request(self.url + path, data, {**self.headers, **headers})
        try:
            return urlopen(request, timeout=timeout, context=self.tls)
        except HTTPError as error:
            if error.code == 422:  # The store has rejected the command. That is its result, also after a retry.
                return error
            if error.code in (421, 500, 502, 503, 504):
                raise
            if error.headers.get_content_type() == "application/json":
                raise Refused(json.load(error)["error"]) from None
            raise Refused({"code": "proxy", "message": str(error)}) from None
        except URLError as error:
            if isinstance(error.reason, ssl.SSLCertVerificationError):
                raise Refused({"code": "certificate", "message": str(error.reason)}) from None
            raise

    def call(self, path, body=None, headers={}):
        deadline = time.monotonic() + RETRY_SECONDS
        for attempt in itertools.count():
            timeout = TIMEOUT_SECONDS + attempt / 4  # It grows, in case the cluster or the link is only slow.
            try:
                with self.open(path, body, headers, timeout) as response:
                    return json.load(response)
            except Refused as error:
                if attempt > 0 and "raft-session" in headers:  # An earlier attempt may have been applied.
                    raise Refused({"code": "outcome-unknown"}) from error
                raise
            except NETWORK_ERRORS as error:
                if time.monotonic() > deadline:
                    raise
                print(f"Retrying {path}: {error}", file=sys.stderr)
                time.sleep(min(0.1 * (attempt + 1), 1))

    def query(self, **query):
        return self.call("/raft/query", query)

    def command(self, **command):
        """Applies a command at most once: every attempt has the same session and sequence number."""
        if self.session is None:
            opened = self.call("/raft/status")["lastApplied"]
            self.session = {"raft-session": secrets.token_hex(16), "raft-session-opened": opened}
            self.sequence = 0
        self.sequence += 1
        headers = {**self.session, "raft-sequence": self.sequence, "raft-acknowledged": self.sequence}
        try:
            result = self.call("/raft/command", command, headers)
        except Refused as error:
            if error.code != "session-expired":
                raise
            self.session = None
            return self.command(**command)
        if not result["ok"]:
            raise Refused(result["error"])
        return result


def read_prefix(raft, prefix):
    """Returns the items under a prefix, by key, and the index at which the store had exactly these."""
    for _ in range(2):  # The second attempt gets past a burst of writes.
        page = raft.call("/kv/?" + urlencode({"prefix": prefix}))
        items, after, more, stalled = {}, None, page["next"] is not None, 0
        while stalled < 10 and page.get("changed", []) is not None:  # None: this node cannot correct the earlier pages.
            update(items, page.get("changed", []) + page["items"])
            if not more:
                return items, page["index"]
            after = page["items"][-1]["key"] if page["items"] else after
            page = raft.query(op="list", prefix=prefix, after=after, since=page["index"])
            more = page["more"]
            stalled = stalled + 1 if more and not page["items"] else 0
        time.sleep(0.2)
    advice = 'To read each page from its own state, send the query "list" without "since".'
    raise Refused({"code": "compacted", "message": f"The keys change faster than they can be read. {advice}"})


def update(items, changes):
    for change in changes:
        if change["value"] is None:
            items.pop(change["key"], None)
        else:
            items[change["key"]] = change


def follow(raft, prefix):
    """Yields the items under a prefix, by key: at first, and after each change or transaction."""
    items = None
    while True:
        try:
            items, index = read_prefix(raft, prefix)
        except Refused as error:
            if error.code != "compacted" or items is None:
                raise
            print(f"Retrying {prefix}: {error}", file=sys.stderr)
            continue
        yield items
        for changes in watch(raft, prefix, index):
            update(items, changes)
            yield items


def watch(raft, prefix, index):
    """Yields the changes of each entry after `index`. Returns if they are no longer available."""
    while True:
        path = "/raft/watch?" + urlencode({"prefix": prefix, "from": index + 1, "together": "true"})
        changes = []
        try:
            with raft.open(path, timeout=3) as stream:
                for line in map(json.loads, stream):
                    if line["type"] == "heartbeat":
                        if line["leaderId"] is None or line["index"] < index:
                            break  # This node is cut off or behind.
                        index = line["index"]
                    elif line["type"] in ("put", "delete"):
                        changes.append(line)
                        if not line.get("more"):
                            yield changes
                            index, changes = line["index"], []
        except Refused as error:
            if error.code == "compacted":
                return
            raise
        except (*NETWORK_ERRORS, ValueError):  # ValueError: the last line was cut short.
            pass
        time.sleep(0.2)


def register(raft, key, value):
    """Keeps a key for as long as this process runs, and writes it again if its lease has expired."""
    while True:
        lease = raft.command(op="grant", ttlMs=TTL_MS)["lease"]
        try:
            raft.command(op="txn", lease=lease, changes=[{"op": "put", "key": key, "value": value}])
        except Refused as error:
            if error.code != "no-lease":
                raise
        while not raft.query(op="renew", leases=[lease])["ended"]:
            time.sleep(TTL_MS / 1000 / 3)


def increment(raft, key, owner):
    """Adds one under a lock. If the lock expires first, the token stops the write."""
    while True:
        holder = raft.command(op="lock", lock=key, owner=owner, ttlMs=TTL_MS).get("holder")
        if holder is None:
            time.sleep(0.2)
            continue
        count = int(raft.query(op="get", key=key).get("value", 0)) + 1
        fence = {"lock": key, "token": holder["token"]}
        result = raft.command(op="txn", conditions=[fence], changes=[{"op": "put", "key": key, "value": str(count)}])
        raft.command(op="release", lease=holder["lease"])
        if result["applied"]:
            return count


def main(url, prefix, name):
    def connect():
        return Raft(url, os.environ.get("RAFT_TOKEN"))

    def show(**fields):
        print(json.dumps(fields) + "\n", end="", flush=True)

    def show_cache():
        for items in follow(connect(), prefix):
            show(cache={key: item["value"] for key, item in items.items()})

    def crash(failure):  # Do not run on with a frozen cache, or unregistered.
        traceback.print_exception(*failure[:3])
        os._exit(1)

    threading.excepthook = crash
    threading.Thread(target=show_cache, daemon=True).start()
    threading.Thread(target=register, args=(connect(), f"{prefix}workers/{name}", "up"), daemon=True).start()
    raft = connect()
    for _ in sys.stdin:
        show(count=increment(raft, prefix + "counter", name))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
