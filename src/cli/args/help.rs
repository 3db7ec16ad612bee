//! Explanations and examples that follow the options in a command's help.

pub const STATUS: &str = "\
Examples:
  kith status --watch
  kith status nas
  kith status --check";

pub const MUTE: &str = "\
Examples:
  kith mute 3f2a91bc
  kith mute folder-missing --for 7d
  kith unmute 3f2a91bc";

pub const PEERS: &str = "\
In a large network, it is normal that an online device has no connection to this one.

Examples:
  kith devices
  kith devices --watch";

pub const GRAPH: &str = "\
Examples:
  kith graph
  kith graph --format svg > network.svg";

pub const PATH: &str = "\
Example:
  kith path bob";

pub const WHY: &str = "\
Lists the connection events recorded for that device, oldest first: disconnects, failed attempts and rejections.

Example:
  kith why bob";

pub const SHARE: &str = "\
The files stay in place, and the daemon serves them to any device in this network that has the ticket. If a file changes,
share it again.

Examples:
  kith share film.mkv
  kith share photos/ notes.txt";

pub const GET: &str = "\
To resume an interrupted download, run the same command again.

Examples:
  kith get kith1...
  kith get kith1... --out films/";

pub const TRANSFERS: &str = "\
Examples:
  kith transfers --watch
  kith transfers --stop 3";

pub const FORGET: &str = "\
Complete files stay on disk. The partial data of an unfinished download is deleted.

Example:
  kith forget film.mkv";

pub const PUSH: &str = "\
The message is end-to-end encrypted and relayed through other devices. If the recipient is offline, it is delivered later.

Examples:
  kith push --to erin --msg 'lunch at twelve?'
  kith push --to 3f2a91bc --file notes.txt --wait
  date | kith push --to 192.0.2.7:8090 -

WHO is a device name, an id (at least 8 digits), an IP address, or IP:port. If several devices match, nothing is sent.";

pub const SEND: &str = "\
The recipient saves the files with kith receive or in the web UI. With a member list, it fetches them at once, up to its
holding_limit, and this command says whether this device may be switched off. For a phone, use share with --link.
kith transfers shows whether each file is waiting, transferring, received or failed.

Examples:
  kith send film.mkv --to erin --wait
  kith send - --name src.tar --to desk
  kith send photos/ notes.txt --to 3f2a91bc --msg 'from Sunday'";

pub const PULL: &str = "\
Examples:
  kith pull
  kith pull --with erin --peek
  kith pull --follow --json
  kith pull --follow --notify

A message is marked as read once it has been printed. If printing is interrupted, the next pull prints it again.";

pub const LETTERS: &str = "\
Sent messages are stored while mail.keep_sent is true. A message that the recipient has read cannot be withdrawn.

Examples:
  kith messages --with erin
  kith messages read erin
  kith messages show 3f2a91bc
  kith messages delete 3f2a91bc
  kith messages delete --with erin --everywhere";

pub const CONNECT: &str = "\
Connecting to one device is enough to join its network: the others are discovered through it.

Example:
  kith connect 192.0.2.7:8090";

pub const PIN: &str = "\
A pinned device can connect even if network.trust is \"pinned-only\", and this device never stops trying to reach it.

Example:
  kith pin 3f2a91bc";

pub const CONFIG: &str = "\
Examples:
  kith config set listen.port 9000
  kith config set download_dir ~/Incoming
  kith config set upload_limit 10Mbit
  kith config get device_name
  kith config --origin
  kith config --running";

pub const INIT: &str = "\
Example:
  kith init my-net -p alice";

pub const COMPLETIONS: &str = "\
Example, for the current shell only:
  source <(kith completions bash)";

pub const DOCTOR: &str = "\
Works with or without a running daemon, and changes none of your files. The exit status is 1 if a check fails.

Examples:
  kith doctor
  kith doctor --self-test ~/notes
  kith doctor --bundle report.json";

pub const SHOUT: &str = "\
Each daemon prints the message on its standard output, or in its log if up started it.
A device that is cut off gets it if it reconnects within 5 minutes. One that starts later never does.
The command waits up to a second until one device confirms it, and says so if none does.

Examples:
  kith shout 'the file server is out of disk space'
  kith shout --topic deploy v1.2 --tag role=web";

pub const OFFER: &str = "\
No port is reachable unless it is offered. An offer persists across restarts, and replaces any earlier offer of that port.
Use PORT=HOST:PORT to offer a service under a different port number.

Examples:
  kith offer 22 --to laptop,desk
  kith offer printer.lan:631
  kith offer 8080=192.168.1.1:80
  kith offer --stop 22";

pub const FORWARD: &str = "\
The other device must offer the port first. Connections survive outages, sleep and address changes for up to an hour
(forward.resume_timeout). Without --save, the forward lasts until kith stops. With -, ssh needs no local port:
use the command as its ProxyCommand.

Examples:
  kith forward nas:8096
  kith forward 2222 nas:22 --save
  kith forward - nas:22
  kith forward --stop 2222";

pub const FOLDER: &str = "\
If a file was changed on two devices, one version wins, and the other is kept next to it as NAME.conflict-WHO-WHEN.
Replaced and deleted files go to the history. Files that match .kithignore (.gitignore syntax) are not synced.

Examples:
  kith folder add ~/notes
  kith folder share notes --with desk,nas
  kith folder accept notes ~/notes
  kith folder ls ~/photos --find tram
  kith folder share notes --with vps --encrypted
  kith folder resolve ~/notes/todo.txt --keep copy
  kith folder resolve ~/notes --keep current
  kith folder restore ~/notes --at '2h ago' --dry-run";

pub const SSH: &str = "\
The other device needs an ssh server, and must offer it first: kith offer 22 --to WHO. Your ssh keys and configuration
apply, and the exit status is that of ssh. Write the options of kith itself before the word ssh.

Examples:
  kith ssh nas
  kith ssh -p 2200 backup@nas df
  rsync -a -e 'kith ssh' photos nas:";
