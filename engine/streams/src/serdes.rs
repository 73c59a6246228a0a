//! How keys and values become bytes. Strings and numbers have the format of Kafka's serdes.

use std::fmt::Display;
use std::ops::{Deref, DerefMut};

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Error, RawRecord};

/// Why bytes are not a value of a type, or a value has no bytes.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct SerdeError(String);

impl SerdeError {
    /// With this message. It should not quote the record, which may be confidential.
    pub fn new(message: impl Display) -> SerdeError {
        SerdeError(message.to_string())
    }
}

/// A type that can be written to topics and stores. Implement it for a format of your own, such as Avro.
pub trait Serde: Clone + 'static {
    /// Its bytes. Keys that are equal must have equal bytes.
    fn serialize(&self) -> Result<Bytes, SerdeError>;
    /// The value that these bytes stand for.
    fn deserialize(bytes: Bytes) -> Result<Self, SerdeError>;
    /// The part of a key's bytes that chooses its partition; `None` for all of them.
    fn partition_key(_bytes: &Bytes) -> Option<Bytes> {
        None
    }
}

/// The key or the value of a record: a [`Serde`], or an `Option` of one if it can be null.
///
/// A record with a null where its type has none is [unreadable](crate::OnUnreadable).
pub trait Field: Clone + 'static {
    /// `None` for null.
    fn write(&self) -> Result<Option<Bytes>, SerdeError>;
    /// `None` if the bytes are null and the type cannot be.
    fn read(bytes: Option<Bytes>) -> Result<Option<Self>, SerdeError>;
    /// See [`Serde::partition_key`].
    fn partitioned_by(_bytes: &Bytes) -> Option<Bytes> {
        None
    }
    /// Whether it is null.
    fn is_null(&self) -> bool {
        false
    }
}

impl<T: Serde> Field for T {
    fn write(&self) -> Result<Option<Bytes>, SerdeError> {
        self.serialize().map(Some)
    }

    fn read(bytes: Option<Bytes>) -> Result<Option<T>, SerdeError> {
        bytes.map(T::deserialize).transpose()
    }

    fn partitioned_by(bytes: &Bytes) -> Option<Bytes> {
        T::partition_key(bytes)
    }
}

impl<T: Serde> Field for Option<T> {
    fn write(&self) -> Result<Option<Bytes>, SerdeError> {
        self.as_ref().map(T::serialize).transpose()
    }

    fn read(bytes: Option<Bytes>) -> Result<Option<Option<T>>, SerdeError> {
        bytes.map(T::deserialize).transpose().map(Some)
    }

    fn partitioned_by(bytes: &Bytes) -> Option<Bytes> {
        T::partition_key(bytes)
    }

    fn is_null(&self) -> bool {
        self.is_none()
    }
}

/// What a test can give as a key or a value: a [`Field`], or a `&str`.
pub trait ToField {
    /// `None` for null.
    fn to_field(&self) -> Result<Option<Bytes>, SerdeError>;
}

impl<T: Field> ToField for T {
    fn to_field(&self) -> Result<Option<Bytes>, SerdeError> {
        self.write()
    }
}

impl ToField for &str {
    fn to_field(&self) -> Result<Option<Bytes>, SerdeError> {
        Ok(Some(Bytes::copy_from_slice(self.as_bytes())))
    }
}

/// The key and the value of a record.
pub(crate) fn typed<K: Field, V: Field>(record: &RawRecord) -> Result<(K, V), SerdeError> {
    let null = |field: &str| {
        SerdeError(format!("its {field} is null; to read such records, make the {field}'s type an Option"))
    };
    let key = K::read(record.key.clone())?.ok_or_else(|| null("key"))?;
    Ok((key, V::read(record.value.clone())?.ok_or_else(|| null("value"))?))
}

/// The bytes of a field that a topology has computed.
pub(crate) fn written(field: &impl Field) -> Result<Option<Bytes>, Error> {
    field.write().map_err(Error::Serialize)
}

impl Serde for String {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        Ok(Bytes::copy_from_slice(self.as_bytes()))
    }

    fn deserialize(bytes: Bytes) -> Result<String, SerdeError> {
        str::from_utf8(&bytes).map(str::to_owned).map_err(SerdeError::new)
    }
}

impl Serde for Bytes {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        Ok(self.clone())
    }

    fn deserialize(bytes: Bytes) -> Result<Bytes, SerdeError> {
        Ok(bytes)
    }
}

impl Serde for Vec<u8> {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        Ok(Bytes::copy_from_slice(self))
    }

    fn deserialize(bytes: Bytes) -> Result<Vec<u8>, SerdeError> {
        Ok(bytes.to_vec())
    }
}

macro_rules! big_endian {
    ($($number:ty),*) => {$(
        impl Serde for $number {
            fn serialize(&self) -> Result<Bytes, SerdeError> {
                Ok(Bytes::copy_from_slice(&self.to_be_bytes()))
            }

            fn deserialize(bytes: Bytes) -> Result<$number, SerdeError> {
                let wrong_size = |_| {
                    let (name, size) = (stringify!($number), size_of::<$number>());
                    SerdeError(format!("an {name} has {size} bytes, not {}", bytes.len()))
                };
                bytes[..].try_into().map(<$number>::from_be_bytes).map_err(wrong_size)
            }
        }
    )*};
}

big_endian!(i16, i32, i64, f32, f64);

/// A value that is written as JSON.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Json<T>(pub T);

impl<T> Deref for Json<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Json<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Serialize + DeserializeOwned + Clone + 'static> Serde for Json<T> {
    fn serialize(&self) -> Result<Bytes, SerdeError> {
        serde_json::to_vec(&self.0).map(Bytes::from).map_err(SerdeError::new)
    }

    fn deserialize(bytes: Bytes) -> Result<Json<T>, SerdeError> {
        serde_json::from_slice(&bytes).map(Json).map_err(|error| {
            let (name, message) = (std::any::type_name::<T>(), error.to_string());
            // Other messages quote the record's values.
            let what = if error.is_data() && !message.starts_with("missing field") {
                format!("an unexpected value at line {} column {}", error.line(), error.column())
            } else {
                message
            };
            SerdeError(format!("not the JSON of {name}: {what}"))
        })
    }
}
