//! Additional help texts of verbs: explanations and examples.
//!
//! Examples say `node`; the actual name of the program is inserted when they are printed.

pub const STATUS: &str = "\
Example:
  node status --watch";

pub const PEERS: &str = "\
STATE is what all nodes together say of a node. LINK is this node's own connection to it: \"via others\" means that
the node is well and reached through other nodes, as most nodes of a large network are.

Examples:
  node peers
  node peers --watch";

pub const GRAPH: &str = "\
Examples:
  node graph
  node graph --format svg > network.svg";

pub const PATH: &str = "\
Example:
  node path bob";

pub const WHY: &str = "\
Lists what this node has noted about the other one, oldest first: broken links, failed dials, refusals.

Example:
  node why bob";

pub const SHARE: &str = "\
The files stay where they are, and the daemon gives them to any node of this network that has the ticket. Changed
files must be shared again.

Examples:
  node share film.mkv
  node share photos/ notes.txt";

pub const GET: &str = "\
An interrupted download continues where it was when the same command is typed again.

Examples:
  node get kith1...
  node get kith1... --out films/";

pub const TRANSFERS: &str = "\
Examples:
  node transfers --watch
  node transfers --stop 3";

pub const FORGET: &str = "\
Files that are complete stay on the disk. Of an unfinished download, the part that is there is deleted.

Example:
  node forget film.mkv";

pub const PUSH: &str = "\
The letter is encrypted for its reader and travels over other nodes. If the reader is offline, it is delivered later.

Examples:
  node push --to erin --msg 'lunch at twelve?'
  node push --to 3f2a91bc --file notes.txt --wait
  date | node push --to 192.0.2.7:8090 -

WHO is an id, its first 8 or more digits, a label, an IP address, or IP:port. If several nodes match, nothing is sent.";

pub const SEND: &str = "\
The files stay where they are, and the reader gets a letter with their tickets. The reader downloads them with get or on
the page, or has them at once in a directory, if its settings say so (mail.files_dir) and it has pinned this node.

Examples:
  node send film.mkv --to erin
  node send photos/ notes.txt --to 3f2a91bc --msg 'from Sunday'";

pub const PULL: &str = "\
Examples:
  node pull
  node pull --with erin --peek
  node pull --follow --json
  node pull --follow --notify

A letter counts as read once it has been printed. If printing is interrupted, the next pull prints it again.";

pub const LETTERS: &str = "\
What you wrote can be read as long as mail.keep_sent is true in the settings. What somebody has read there cannot be taken
back.

Examples:
  node letters --with erin
  node letters read erin
  node letters show 3f2a91bc
  node letters delete 3f2a91bc
  node letters delete --with erin --everywhere";

pub const CONNECT: &str = "\
One node is enough to join its network: the others are found through it.

Example:
  node connect 192.0.2.7:8090";

pub const PIN: &str = "\
A pinned node may connect also where network.trust is \"pinned-only\", and this node never stops trying to reach it.

Example:
  node pin 3f2a91bc";

pub const CONFIG: &str = "\
Examples:
  node config --origin
  node config --running";

pub const INIT: &str = "\
Example:
  node init my-net -p alice";

pub const COMPLETIONS: &str = "\
Example, for this shell only:
  source <(node completions bash)";

pub const DOCTOR: &str = "\
It works with and without a running daemon, and changes nothing. The exit status is 1 if a check failed.

Examples:
  node doctor
  node doctor --bundle report.json";

pub const SHOUT: &str = "\
Each daemon prints it on its standard output. It is not kept: nodes that are offline never see it.

Example:
  node shout 'the disk of the file server is full'";

pub const OFFER: &str = "\
Nothing is reachable unless it is offered. An offer lasts across restarts, and replaces the earlier offer of its port.
Write PORT=HOST:PORT to offer a service under another port number.

Examples:
  node offer 22 --to laptop,desk
  node offer printer.lan:631
  node offer 8080=192.168.1.1:80
  node offer --stop 22";

pub const FORWARD: &str = "\
The other node must offer its port first. Connections survive outages, sleep and address changes for up to an hour
(forward.resume_timeout). Without --save, the forward lasts until this node stops. With -, ssh needs no local port:
use the command as its ProxyCommand.

Examples:
  node forward 2222 nas:22 --save
  node forward - nas:22
  node forward --stop 2222";

pub const FOLDER: &str = "\
Changes reach the other members at once, or when they reconnect. If a file was changed on two machines, one version stays and
the other is kept beside it as NAME.conflict-WHO-WHEN. Replaced and deleted files go to the history in .kith/trash. Files that
.kithignore names are not synced; it has the syntax of .gitignore. Anyone with the ticket can join.

Examples:
  node folder add ~/notes
  node folder join TICKET ~/notes
  node folder wait notes --for nas
  node folder versions ~/notes/todo.txt
  node folder restore ~/notes --at '2h ago' --dry-run";
