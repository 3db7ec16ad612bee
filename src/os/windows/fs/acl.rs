//! The owner and the access list of a file, and their binary form: the self-relative security descriptor of [MS-DTYP] 2.4.6.
//!
//! [MS-DTYP]: https://learn.microsoft.com/en-us/openspecs/windows_protocols/ms-dtyp/

use windows_sys::Win32::Foundation::{GENERIC_ALL, GENERIC_EXECUTE, GENERIC_READ, GENERIC_WRITE};
use windows_sys::Win32::Security::{
    CONTAINER_INHERIT_ACE, INHERIT_ONLY_ACE, INHERITED_ACE, OBJECT_INHERIT_ACE,
    SE_DACL_AUTO_INHERIT_REQ, SE_DACL_AUTO_INHERITED, SE_DACL_PRESENT, SE_DACL_PROTECTED,
    SE_SELF_RELATIVE,
};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_ALL_ACCESS, FILE_GENERIC_EXECUTE, FILE_GENERIC_READ, FILE_GENERIC_WRITE,
};

const HEADER_BYTES: usize = 20;
/// The types of entries that grant rights to a SID: always, and on a condition.
const ALLOWED: [u8; 2] = [0, 9];
const GENERIC_RIGHTS: [(u32, u32); 4] = [
    (GENERIC_READ, FILE_GENERIC_READ),
    (GENERIC_WRITE, FILE_GENERIC_WRITE),
    (GENERIC_EXECUTE, FILE_GENERIC_EXECUTE),
    (GENERIC_ALL, FILE_ALL_ACCESS),
];

/// A user or group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sid(Vec<u8>);

impl Sid {
    /// `S-1-authority-parts`.
    fn new(authority: u8, parts: &[u32]) -> Sid {
        let head = [1, parts.len() as u8, 0, 0, 0, 0, 0, authority];
        Sid(head.into_iter().chain(parts.iter().flat_map(|part| part.to_le_bytes())).collect())
    }

    /// The SID at the start of these bytes.
    pub fn parse(bytes: &[u8]) -> Option<Sid> {
        Some(Sid(bytes.get(..8 + 4 * usize::from(*bytes.get(1)?))?.to_vec()))
    }

    fn system() -> Sid {
        Sid::new(5, &[18])
    }

    fn administrators() -> Sid {
        Sid::new(5, &[32, 544])
    }

    fn creator_owner() -> Sid {
        Sid::new(3, &[0])
    }

    /// Whether this is `user`, or an account that can take any file anyway.
    pub fn is_trusted_by(&self, user: &Sid) -> bool {
        let installer = Sid::new(
            5,
            &[80, 956_008_885, 3_418_522_649, 1_831_038_044, 1_853_292_631, 2_271_478_464],
        );
        self == user || [Sid::system(), Sid::administrators(), installer].contains(self)
    }

    /// Whether this stands for the owner of the file.
    fn is_owner_alias(&self) -> bool {
        *self == Sid::creator_owner() || *self == Sid::new(3, &[4])
    }
}

/// An entry of an access list.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Ace {
    kind: u8,
    flags: u32,
    rights: u32,
    /// The SID, and in some types a condition after it.
    subject: Vec<u8>,
}

impl Ace {
    fn specific_rights(&self) -> u32 {
        let map = |rights: u32, (generic, specific): &(u32, u32)| {
            if rights & generic == 0 { rights } else { rights & !generic | specific }
        };
        GENERIC_RIGHTS.iter().fold(self.rights, map)
    }
}

/// Who owns a file, and who may use it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Security {
    pub owner: Option<Sid>,
    /// None lets everybody do everything, as on FAT.
    list: Option<Vec<Ace>>,
    /// Whether the list inherits nothing from the directory.
    protected: bool,
}

impl Security {
    /// For `user`, the system and administrators only. What is created in such a `directory` inherits that.
    pub fn private(user: &Sid, directory: bool) -> Security {
        let flags = if directory { OBJECT_INHERIT_ACE | CONTAINER_INHERIT_ACE } else { 0 };
        let allow =
            |sid: Sid| Ace { kind: ALLOWED[0], flags, rights: FILE_ALL_ACCESS, subject: sid.0 };
        let list = [user.clone(), Sid::system(), Sid::administrators()].map(allow);
        Security { owner: None, list: Some(list.into()), protected: true }
    }

    /// The list of a file that `user` creates in a directory with this list.
    pub fn inherited_by_file(&self, user: &Sid) -> Security {
        let Some(list) = &self.list else { return Security::default() };
        let inherit = |ace: &Ace| Ace {
            flags: INHERITED_ACE,
            rights: ace.specific_rights(),
            subject: if ace.subject == Sid::creator_owner().0 {
                user.0.clone()
            } else {
                ace.subject.clone()
            },
            ..*ace
        };
        let list = Vec::from_iter(
            list.iter().filter(|ace| ace.flags & OBJECT_INHERIT_ACE != 0).map(inherit),
        );
        if list.is_empty() {
            return Security::private(user, false);
        }
        Security { owner: None, list: Some(list), protected: false }
    }

    /// This list for a file server that knows `user` as `account`. Without a domain, the two have different SIDs.
    pub fn on_server(&self, user: &Sid, account: &Sid) -> Security {
        let mut security = self.clone();
        // What an administrator creates belongs to the whole group, which does not identify the account.
        if !account.is_trusted_by(user) {
            for ace in security.list.iter_mut().flatten().filter(|ace| ace.subject == user.0) {
                ace.subject.clone_from(&account.0);
            }
        }
        security
    }

    pub fn has_list(&self) -> bool {
        self.list.is_some()
    }

    /// The rights that the list grants to anyone whom `user` does not trust. Denials are not counted against them.
    pub fn rights_of_others(&self, user: &Sid) -> u32 {
        let Some(list) = &self.list else { return FILE_ALL_ACCESS };
        let grants = list
            .iter()
            .filter(|ace| ALLOWED.contains(&ace.kind) && ace.flags & INHERIT_ONLY_ACE == 0);
        let is_own = |ace: &Ace| {
            Sid::parse(&ace.subject)
                .is_some_and(|sid| sid.is_trusted_by(user) || sid.is_owner_alias())
        };
        grants.filter(|ace| !is_own(ace)).fold(0, |rights, ace| rights | ace.specific_rights())
    }

    pub fn parse(bytes: &[u8]) -> Option<Security> {
        let control = short(bytes, 2)?;
        let owner = match long(bytes, 4)? as usize {
            0 => None,
            at => Some(Sid::parse(bytes.get(at..)?)?),
        };
        let list = match long(bytes, 16)? as usize {
            at if at == 0 || control & SE_DACL_PRESENT == 0 => None,
            at => Some(parse_list(bytes.get(at..)?)?),
        };
        Some(Security { owner, list, protected: control & SE_DACL_PROTECTED != 0 })
    }

    /// A descriptor with the list, but without the owner.
    pub fn encode(&self) -> Vec<u8> {
        let inheritance = if self.protected {
            SE_DACL_PROTECTED
        } else {
            SE_DACL_AUTO_INHERIT_REQ | SE_DACL_AUTO_INHERITED
        };
        let mut bytes = vec![1, 0];
        bytes.extend((SE_SELF_RELATIVE | SE_DACL_PRESENT | inheritance).to_le_bytes());
        bytes.resize(HEADER_BYTES, 0);
        let Some(list) = &self.list else { return bytes };
        bytes[16] = HEADER_BYTES as u8;
        let mut entries = Vec::new();
        for ace in list {
            entries.extend([ace.kind, ace.flags as u8]);
            entries.extend((8 + ace.subject.len() as u16).to_le_bytes());
            entries.extend(ace.rights.to_le_bytes());
            entries.extend(&ace.subject);
        }
        // The revision, the size, the number of entries, and padding.
        bytes.extend(
            [2, 8 + entries.len() as u16, list.len() as u16, 0]
                .map(u16::to_le_bytes)
                .as_flattened(),
        );
        bytes.extend(entries);
        bytes
    }
}

fn parse_list(bytes: &[u8]) -> Option<Vec<Ace>> {
    let mut rest = bytes.get(8..)?;
    let mut list = Vec::new();
    for _ in 0..short(bytes, 4)? {
        let (ace, after) = rest.split_at_checked(short(rest, 2)?.into())?;
        let subject = ace.get(8..)?.to_vec();
        list.push(Ace { kind: ace[0], flags: ace[1].into(), rights: long(ace, 4)?, subject });
        rest = after;
    }
    Some(list)
}

fn short(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn long(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn user() -> Sid {
        Sid::new(5, &[21, 1, 2, 3, 1001])
    }

    fn allow(sid: Sid, flags: u32, rights: u32) -> Ace {
        Ace { kind: 0, flags, rights, subject: sid.0 }
    }

    fn with(list: Vec<Ace>) -> Security {
        Security { list: Some(list), ..Security::default() }
    }

    #[test]
    fn only_grants_to_other_users_count_as_exposure() {
        let users = || Sid::new(5, &[32, 545]);
        assert_eq!(Security::private(&user(), true).rights_of_others(&user()), 0);
        assert_eq!(Security::private(&users(), true).rights_of_others(&user()), FILE_ALL_ACCESS);
        assert_eq!(Security::default().rights_of_others(&user()), FILE_ALL_ACCESS);
        let reads = with(vec![
            allow(users(), 0, GENERIC_READ),
            allow(users(), INHERIT_ONLY_ACE, GENERIC_ALL),
        ]);
        assert_eq!(reads.rights_of_others(&user()), FILE_GENERIC_READ);
    }

    #[test]
    fn a_file_inherits_what_its_directory_passes_on_to_files() {
        let users = || Sid::new(5, &[32, 545]);
        let directory = with(vec![
            Ace { kind: 1, ..allow(users(), OBJECT_INHERIT_ACE, GENERIC_WRITE) },
            allow(users(), CONTAINER_INHERIT_ACE, GENERIC_ALL),
            allow(Sid::creator_owner(), OBJECT_INHERIT_ACE | INHERIT_ONLY_ACE, GENERIC_ALL),
        ]);
        let expected = with(vec![
            Ace { kind: 1, ..allow(users(), INHERITED_ACE, FILE_GENERIC_WRITE) },
            allow(user(), INHERITED_ACE, FILE_ALL_ACCESS),
        ]);
        assert_eq!(directory.inherited_by_file(&user()), expected);
        assert_eq!(Security::parse(&expected.encode()), Some(expected));
        let nothing = with(vec![allow(users(), 0, GENERIC_ALL)]);
        assert_eq!(nothing.inherited_by_file(&user()), Security::private(&user(), false));
    }

    #[test]
    fn on_a_server_the_rights_of_this_user_go_to_the_account_there() {
        let account = Sid::new(5, &[21, 7, 8, 9, 1000]);
        let private = Security::private(&user(), true);
        assert_eq!(private.on_server(&user(), &account), Security::private(&account, true));
        assert_eq!(private.on_server(&user(), &Sid::administrators()), private);
        let share = with(vec![allow(Sid::creator_owner(), OBJECT_INHERIT_ACE, GENERIC_ALL)]);
        assert_eq!(
            share.inherited_by_file(&user()).on_server(&user(), &account),
            share.inherited_by_file(&account)
        );
    }

    proptest! {
        #[test]
        fn what_is_parsed_survives_encoding(at in 0usize..96, byte: u8, cut in 0usize..200) {
            let mut bytes = Security::private(&user(), true).encode();
            bytes[at] = byte;
            bytes.truncate(cut);
            if let Some(security) = Security::parse(&bytes) {
                prop_assert_eq!(Security::parse(&security.encode()), Some(Security { owner: None, ..security }));
            }
        }
    }
}
