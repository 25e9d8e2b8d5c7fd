//! The start of a connection: TLS, the login, and the wait until the server is ready.

use super::messages::{Messages, unsendable};
use super::notice::Notice;
use super::scram::{Exchange, Keys};
use crate::sql::Login;
use crate::{Address, Error, Stream};
use bytes::BytesMut;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::SCRAM_SHA_256;
use postgres_protocol::message::backend::{AUTHENTICATION_TAG, ERROR_RESPONSE_TAG, Message};
use postgres_protocol::message::frontend;

pub(super) async fn log_in(address: &Address, login: &Login, keys: &Keys) -> Result<Messages, Error> {
    let mut stream = Stream::connect(address, None).await?;
    if let Some(encryption) = &login.encryption {
        let mut request = BytesMut::new();
        frontend::ssl_request(&mut request);
        stream.output.extend_from_slice(&request);
        stream.flush().await?;
        stream.fill().await?;
        stream = match stream.consume(1) {
            b"S" => stream.start_tls(encryption).await?,
            b"N" => return Err(Login::lacks_tls().at(address)),
            b"E" => return Err(Error::unavailable("the server cannot start a session now").at(address)),
            _ => return Err(other_protocol().at(address)),
        };
    }
    let mut messages = Messages::new(stream);
    let parameters = [
        ("user", &*login.user),
        ("database", login.database.as_deref().unwrap_or("postgres")),
        ("application_name", "assay"),
        ("client_encoding", "UTF8"),
    ];
    frontend::startup_message(parameters, &mut messages.output).map_err(unsendable)?;
    messages.flush().await?;
    if !matches!(messages.peek().await?, AUTHENTICATION_TAG | ERROR_RESPONSE_TAG) {
        return Err(other_protocol().at(address));
    }
    authenticate(&mut messages, login, keys).await.map_err(|error| error.at(address))?;
    Ok(messages)
}

async fn authenticate(messages: &mut Messages, login: &Login, keys: &Keys) -> Result<(), Error> {
    let password = || match &*login.password {
        "" => Err(Login::refused(&format!("the server asks for the password of `{}`", login.user))),
        password => Ok(password),
    };
    let exchange = Exchange::new()?;
    let mut expected_answer = None;
    loop {
        let message = messages.next().await?;
        let output = &mut messages.output;
        let written = match message {
            Message::AuthenticationCleartextPassword => {
                frontend::password_message(password()?.as_bytes(), output)
            }
            Message::AuthenticationMd5Password(body) => {
                let hash = md5_hash(login.user.as_bytes(), password()?.as_bytes(), body.salt());
                frontend::password_message(hash.as_bytes(), output)
            }
            Message::AuthenticationSasl(_) => {
                password()?;
                frontend::sasl_initial_response(SCRAM_SHA_256, exchange.first_message().as_bytes(), output)
            }
            Message::AuthenticationSaslContinue(body) => {
                let proof = exchange.prove(body.data(), password()?, keys);
                let proof =
                    proof.ok_or_else(|| Error::setting("the server's SCRAM challenge is malformed"))?;
                expected_answer = Some(proof.expected_answer);
                frontend::sasl_response(proof.message.as_bytes(), output)
            }
            Message::AuthenticationSaslFinal(body) => {
                expected_answer.take_if(|expected| expected.as_bytes() == body.data());
                continue;
            }
            Message::AuthenticationOk if expected_answer.is_some() => {
                return Err(Error::setting("the server has not proved that it knows the password"));
            }
            Message::AuthenticationOk
            | Message::BackendKeyData(_)
            | Message::ParameterStatus(_)
            | Message::NoticeResponse(_) => continue,
            Message::ReadyForQuery(_) => return Ok(()),
            Message::ErrorResponse(body) => return Err(Notice::parse(body.fields())?.of_login()),
            _ => {
                return Err(Error::setting(
                    "the server asks for a kind of login that the driver lacks; allow a password or a certificate in pg_hba.conf",
                ));
            }
        };
        written.map_err(unsendable)?;
        messages.flush().await?;
    }
}

fn other_protocol() -> Error {
    Error::setting("the server does not speak PostgreSQL's protocol; check the port")
}
